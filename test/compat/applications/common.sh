# Sourced by the script of each application. A script runs in the application's own folder, and has three commands:
#
#   setup    prepares the empty bucket
#   write    stores new data and removes old data, so that the bucket's size stays about the same
#   verify   runs the application's integrity check, and reads back the last write that succeeded
#
# `write` may fail at any point. The variables are ENDPOINT, BUCKET, SPARE_PORT and the usual AWS credentials.
set -eu

# Writes alternate between the slots "a" and "b", so that a failed write never changes the acknowledged data.
acknowledged=$(cat acknowledged 2> /dev/null || echo b)
next=$(echo "$acknowledged" | tr ab ba)

acknowledge() {
  echo "$next" > acknowledged
}

# make_files FOLDER: writes small, medium and multipart-sized files. Some names are new, and others are reused.
make_files() {
  rm -rf "$1/changing"
  mkdir -p "$1/changing/$$/Fotos & Grüße"
  head -c 60000 /dev/urandom | split -b 2000 - "$1/changing/$$/Fotos & Grüße/small+"
  head -c 1200000 /dev/urandom | split -b 300000 - "$1/medium-"
  head -c 11000000 /dev/urandom > "$1/large"
  : > "$1/empty"

  [ -f "$1/touched" ] || head -c 2000000 /dev/urandom > "$1/touched"
  touch "$1/touched"
}
