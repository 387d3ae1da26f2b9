#!/bin/sh
# `make audit`. Bun fails in the same way for an advisory and for a registry that has none to give, as most mirrors do.
set -u
cd "$(dirname "$0")/.."

case $(bun audit --json) in
  "{"*) exec bun audit ;;
esac
echo "audit: the dependencies were NOT checked, because the registry gave no advisories" >&2
exit 1
