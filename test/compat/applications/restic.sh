#!/bin/sh
# restic makes backups and prunes old backups. See common.sh for the commands.
. "$(dirname "$0")/common.sh"
export RESTIC_REPOSITORY="s3:$ENDPOINT/$BUCKET" RESTIC_PASSWORD=password

case $1 in
  setup)
    restic init
    ;;
  write)
    restic unlock --remove-all
    make_files "$next"
    restic backup --tag "$next" "$next"
    acknowledge
    restic forget --keep-last 1 --prune
    ;;
  verify)
    restic --no-lock check --read-data
    rm -rf restored
    restic --no-lock --no-cache restore --tag "$acknowledged" --target restored latest
    diff -r "$acknowledged" "restored/$acknowledged"
    ;;
esac
