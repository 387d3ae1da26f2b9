#!/bin/sh
# The S3 tests of Apache Arrow's Python package. They start `minio` on a folder of their own, which is sherd here, with no
# variable set for it. Needs python3 with venv; the packages are installed into SHERD_COMPAT_DIR.
set -u
cd "$(dirname "$0")/../.." || exit 1
. test/compat/suite.sh
needs python3 python3-venv
requirements=$PWD/test/compat/arrow-requirements.txt
python=$SHERD_COMPAT_DIR/arrow

install_arrow() {
  if cmp -s "$requirements" "$python/installed.txt"; then return; fi
  python3 -m venv --clear "$python" && "$python/bin/pip" install --quiet -r "$requirements" &&
    cp "$requirements" "$python/installed.txt"
}
check "Arrow is installed" install_arrow
[ "$failed" = 0 ] || { finish; exit; }

# Some tests add a user with `mc`, but only after `mc --version` and `minio --version` have named a release of MinIO.
mkdir "$WORK/bin" "$WORK/programs"
for name in minio mc; do
  ln -s "${SHERD_BIN:-$PWD/dist/sherd}" "$WORK/programs/$name"
  printf '#!/bin/sh\n[ "$*" != --version ] || exec echo "%s version RELEASE.2025-"\nexec "%s" "$@"\n' \
    "$name" "$WORK/programs/$name" > "$WORK/bin/$name"
  chmod +x "$WORK/bin/$name"
done

# These ask AWS itself.
of_aws='real_aws or test_s3_options or resolve_s3_region or test_s3_finalize'
# The files share a bucket, and pass only in the order of their names.
tests=$("$python/bin/python" -c 'import pyarrow; print(pyarrow.__path__[0])')/tests
cd "$WORK" || exit 1
env -i PATH="$WORK/bin:/usr/bin:/bin" HOME="$WORK" AWS_EC2_METADATA_DISABLED=true \
  timeout 600 "$python/bin/python" -m pytest -p no:cacheprovider --basetemp "$WORK/tmp" -q -rA --tb=short --show-capture=no -m s3 \
  -k "not ($of_aws)" "$tests/test_dataset.py" "$tests/test_fs.py" "$tests/parquet" > "$WORK/pytest.log" 2>&1
status=$?

passed=$((passed + $(grep -c '^PASSED ' "$WORK/pytest.log")))
check "Arrow's tests pass" sh -c '[ "$1" = 0 ] || { grep -E "^(FAILED|ERROR|E )" "$2"; exit 1; }' sh "$status" "$WORK/pytest.log"
check "... and none is skipped for want of the server or its client" \
  sh -c '! grep -E "^SKIPPED .*(minio|limited s3 user)" "$1"' sh "$WORK/pytest.log"
tail -n 1 "$WORK/pytest.log"
finish
