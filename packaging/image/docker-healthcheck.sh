#!/bin/sh
# The image's own health check. It finds the server on any port, with or without TLS, and fails until the scripts in
# /docker-entrypoint-initdb.d have ended.
#   --if-server    succeeds if no process has the argument `server`, as in a container that runs only the client
if [ "${1:-}" = --if-server ]; then
  cat /proc/[0-9]*/cmdline 2> /dev/null | tr '\0' '\n' | grep -q '^server$' || exit 0
fi
/usr/bin/docker-initdb.sh --ended || exit 1

port=${SHERD_ADDRESS:-${MINIO_ADDRESS:-:${MINIO_API_PORT_NUMBER:-9000}}}
# An address in the arguments of the server counts more.
given=$(tr '\0' '\n' < /proc/1/cmdline | sed -n '/^--*address$/{n;p;}; s/^--*address=//p' | tail -n 1)
port=${given:-$port}
port=${port##*:}
for scheme in http https; do
  curl --fail --silent --insecure --noproxy '*' --output /dev/null "$scheme://127.0.0.1:$port/minio/health/ready" && exit 0
done
exit 1
