#!/bin/sh
# The Helm chart: see chart.py. HELM names the program, or it is found by its name. conda-forge has it as kubernetes-helm.
# MINIO_CHART=helm/minio of a checkout of MinIO compares the two charts.
set -u
cd "$(dirname "$0")/../.." || exit 1
. test/compat/suite.sh
needs "${HELM:-helm}"
needs python3 python3 python3-venv
python3 -m venv "$WORK/python" && "$WORK/python/bin/pip" install --quiet --disable-pip-version-check kubernetes-validate==1.34.1 PyYAML==6.0.3 || exit 1

. test/compat/server.sh
export SHERD_ROOT_USER=chart-root SHERD_ROOT_PASSWORD=chart-root-secret
trap stop_server EXIT
start_server "$WORK" './d{1...4}' || exit 1
# shellcheck disable=SC2086
ENDPOINT=$ADDRESS SHERD_BIN=$SHERD_BIN "$WORK/python/bin/python" test/compat/chart.py packaging/chart ${MINIO_CHART:-}
