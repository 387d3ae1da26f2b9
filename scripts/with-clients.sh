#!/bin/sh
# Installs the S3 clients of the compatibility tests if they are missing, and then runs a command.
"$(dirname "$0")/../test/compat/install.sh" || echo "compat: some clients are missing"
exec "$@"
