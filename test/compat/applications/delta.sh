#!/bin/sh
# Delta Lake commits to a table with conditional writes. See common.sh for the commands.
. "$(dirname "$0")/common.sh"
here=$(dirname "$0")
export AWS_ENDPOINT_URL="$ENDPOINT" AWS_ALLOW_HTTP=true

case $1 in
  setup)
    python "$here/delta.py" setup
    ;;
  write)
    python "$here/delta.py" write "$next"
    acknowledge
    ;;
  verify)
    python "$here/delta.py" verify "$acknowledged"
    ;;
esac
