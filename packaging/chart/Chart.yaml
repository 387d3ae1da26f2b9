apiVersion: v2
name: sherd
description: S3-compatible object storage on MinIO's drive format. Takes the values and the volumes of MinIO's community chart.
type: application
version: 1.0.0-rc.3
appVersion: 1.0.0-rc.3
kubeVersion: ">=1.25.0-0"
