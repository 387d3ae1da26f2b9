apiVersion: v2
name: minio
description: A stand-in for MinIO's chart, with only what a takeover sees of it. See test/compat/kubernetes.sh.
version: 5.4.0
