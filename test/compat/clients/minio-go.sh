#!/bin/sh
# The functional tests of minio-go. SHERD_COMPAT_MINIO_GO names their executable, which you build from that project.
. "$(dirname "$0")/../suite.sh"

if [ ! -x "${SHERD_COMPAT_MINIO_GO:-}" ]; then
  echo "skip minio-go: SHERD_COMPAT_MINIO_GO names no executable"
  skipped=1
  finish
  exit
fi

# They compare with MinIO's responses where ours are AWS's: uploads without owner, and those of the very key that is the
# marker; a
# public ACL on an object, which MinIO ignores and a bucket with ACLs disabled refuses.
expected='\(testListMultipartUpload\|testGetObjectACLContext\)'

# The server of run.sh has no KMS and no TLS.
(cd "$WORK" &&
  SERVER_ENDPOINT=${ENDPOINT#http://} ACCESS_KEY=$AWS_ACCESS_KEY_ID SECRET_KEY=$AWS_SECRET_ACCESS_KEY \
    SERVER_REGION=us-east-1 ENABLE_HTTPS=0 ENABLE_KMS=0 MINT_MODE=full RUN_ON_FAIL=1 \
    "$SHERD_COMPAT_MINIO_GO" > "$WORK/results.json" 2> "$WORK/errors.txt") || { tail -n 5 "$WORK/errors.txt"; failed=$((failed + 1)); }
grep '"status":"FAIL"' "$WORK/results.json" | grep -v "\"name\":\"minio-go: $expected\"" | cut -c 1-400
count() { grep "\"status\":\"$1\"" "$WORK/results.json" | grep -vc "\"name\":\"minio-go: $expected\""; }
passed=$((passed + $(count PASS)))
failed=$((failed + $(count FAIL)))
skipped=$((skipped + $(count NA)))
finish
