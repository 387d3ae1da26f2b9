#!/bin/sh
# rclone syncs a folder to a versioned bucket, and removes old versions. See common.sh for the commands.
. "$(dirname "$0")/common.sh"
export RCLONE_CONFIG=/dev/null RCLONE_S3_PROVIDER=Minio RCLONE_S3_ENV_AUTH=true RCLONE_S3_ENDPOINT="$ENDPOINT"

case $1 in
  setup)
    rclone backend versioning ":s3:$BUCKET" Enabled
    ;;
  write)
    make_files "$next"
    rclone sync --s3-upload-cutoff 5M "$next" ":s3:$BUCKET/$next"
    acknowledge
    rclone backend cleanup-hidden ":s3:$BUCKET"
    ;;
  verify)
    rclone check "$acknowledged" ":s3:$BUCKET/$acknowledged"
    rclone check --download "$acknowledged" ":s3:$BUCKET/$acknowledged"
    ;;
esac
