#!/bin/sh
# Starts dist/sherd on each drive set that MinIO wrote, with that server's arguments and environment, and compares its
# responses with MinIO's (takeover-check.py). Each set counts as one test. `takeover.sh NAME…` runs only these sets.
# The sets are in test/fixtures, and also in SHERD_FIXTURES if that is set. With SHERD_COMPAT_MC, the output of `mc`
# about identities is compared too. SHORT=1 runs three sets. Needs python3.
set -u
here=$(cd "$(dirname "$0")" && pwd)
. "$here/server.sh"
judge=$here/takeover-check.py

if ! command -v python3 > /dev/null; then
  echo "skip takeover: python3 is not installed"
  echo "0 passed, 0 failed, 1 skipped"
  exit 0
fi

scratch=$(mktemp -d "${TMPDIR:-/tmp}/sherd-takeover.XXXXXX")
trap 'stop_server; rm -rf "$scratch"' EXIT
trap 'exit 130' INT TERM
total_passed=0
total_failed=0
if [ $# = 0 ] && [ "${SHORT:-0}" = 1 ]; then set -- set4 s2 pools; fi

# server_of EXPECTED: shell words that set root credentials, environment, tls and arguments of a set.
server_of() {
  python3 - "$1" <<'PYTHON'
import json, shlex, sys
server = json.load(open(sys.argv[1]))["server"]
env = {**server["env"], "MINIO_ROOT_USER": server["root"]["accessKey"], "MINIO_ROOT_PASSWORD": server["root"]["secretKey"]}
print("\n".join(f"export {name}={shlex.quote(value)}" for name, value in env.items()))
print("tls=" + ("1" if server.get("tls") else "0"))
print("set -- " + " ".join(shlex.quote(argument) for argument in server["args"]))
PYTHON
}

# In a subshell, so that one set's environment does not reach the next.
judge_set() (
  name=$1
  expected=$sets/$name.expected.json
  folder=$scratch/$name
  mkdir -p "$folder"
  tar -xzf "$sets/$name.tar.gz" -C "$folder" --no-same-owner || exit 1
  eval "$(server_of "$expected")"
  export MINIO_CI_CD=1
  if [ "$tls" = 1 ]; then
    mkdir -p "$folder/certs"
    openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=localhost -addext subjectAltName=IP:127.0.0.1 \
      -keyout "$folder/certs/private.key" -out "$folder/certs/public.crt" 2> /dev/null || exit 1
    set -- --certs-dir "$folder/certs" "$@"
  fi
  trap stop_server EXIT
  start_server "$folder" "$@" || exit 1
  {
    python3 "$judge" --core --iam --endpoint "$ADDRESS" --expected "$expected"
    # What MinIO's client shows of identities. The settings of buckets, which --core leaves out, differ by design.
    if [ -n "${SHERD_COMPAT_MC:-}" ]; then
      python3 "$judge" --iam --mc "$SHERD_COMPAT_MC" --only "mc " --endpoint "$ADDRESS" --expected "$expected"
    fi
  } | summed
)

# Where AWS differs from MinIO, sherd follows AWS. These comparisons, and these only, are taken out of the checker's
# output:
# a bucket's policy counts for signed callers too (ADR 0009); the null version has a name; an upload has a storage class, and no empty
# elements for a checksum that it has not; tags take letters of every language.
BY_DESIGN='^FAIL [[]login[]] login [^ ]*: GET /conf(/public/readable|[?]list-type=2&prefix=public%2F): expected .*"status": 403.* got .*"status": 200'
BY_DESIGN="$BY_DESIGN"'|^FAIL [[](get|head)[]] .* header[.]x-amz-version-id: expected "[(]absent[)]" got "null"$'
BY_DESIGN="$BY_DESIGN"'|^FAIL [[]uploads[]] .*[.]StorageClass: expected null got "STANDARD"$'
BY_DESIGN="$BY_DESIGN"'|^FAIL [[]uploads[]] .*[.]Checksum(Algorithm|Type): expected null got "[(]absent[)]"$'
BY_DESIGN="$BY_DESIGN"'|^FAIL [[]tagging[]] [^ ]*/tags/utf8: tagging[.](code|root|status|xml): expected ("InvalidTag"|"[(]absent[)]"|400) got '
# Uploads that MinIO left in a decommissioned pool, and no longer shows, can still be completed.
BY_DESIGN="$BY_DESIGN"'|^FAIL [[]uploads[]] spread: (ListMultipartUploads prefix=held/.*: expected [[][]] got |ListParts .*: expected (404|"NoSuchUpload"|"[(]absent[)]") got )'
summed() {
  awk -v pattern="$BY_DESIGN" '
    $0 ~ pattern { excused++; next }
    /^[0-9]+ passed, [0-9]+ failed$/ { passed += $1; failed += $3; next }
    /^FAIL/ && ++shown > 40 { next }
    { print }
    END { failed -= excused; print passed + 0 " passed, " failed + 0 " failed"; exit failed > 0 || passed == 0 }'
}

for archive in "$here"/../fixtures/takeover/*.tar.gz ${SHERD_FIXTURES:+"$SHERD_FIXTURES"/takeover/*.tar.gz}; do
  name=$(basename "$archive" .tar.gz)
  sets=$(cd "$(dirname "$archive")" && pwd)
  case " ${*:-$name} " in *" $name "*) ;; *) continue ;; esac
  [ -e "$scratch/$name.out" ] && continue
  if judge_set "$name" > "$scratch/$name.out" 2>&1; then
    echo "ok   $name: $(sed -n 's/^\([0-9]*\) passed, 0 failed$/\1/p' "$scratch/$name.out") comparisons"
    total_passed=$((total_passed + 1))
  else
    echo "FAIL $name"
    cat "$scratch/$name.out"
    total_failed=$((total_failed + 1))
  fi
  rm -rf "${scratch:?}/$name"
done

echo "$total_passed passed, $total_failed failed, 0 skipped"
[ "$total_failed" -eq 0 ]
