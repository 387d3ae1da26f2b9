#!/bin/bash
# `mc` and `mcli` on the PATH: the client, whose `ready local` also waits for the scripts in /docker-entrypoint-initdb.d.
if [[ " $* " = *" ready "* && " $* " =~ \ local/?\  ]]; then
  until /usr/bin/docker-initdb.sh --ended; do sleep 0.2; done
fi
exec "/usr/bin/${0##*/}" "$@"
