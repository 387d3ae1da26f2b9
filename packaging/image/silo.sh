#!/bin/sh
# `silo`: sherd under the name of MinIO's fork, with the health check that files for its image have.
case $* in
  healthcheck | "healthcheck live" | "healthcheck ready") exec /usr/bin/docker-healthcheck.sh ;;
  "healthcheck cluster") exec /usr/local/bin/mc ready local ;;
esac
exec /usr/bin/sherd "$@"
