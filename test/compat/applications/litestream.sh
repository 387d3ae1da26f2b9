#!/bin/sh
# Litestream replicates a SQLite database, and checks its own checksums in a restore. See common.sh for the commands.
. "$(dirname "$0")/common.sh"

# hash_of DATABASE: prints a hash of the acknowledged table.
hash_of() {
  sqlite3 "$1" ".sha3sum $acknowledged"
}

case $1 in
  setup)
    sqlite3 live.db "pragma journal_mode = wal; create table a (data); create table b (data)"
    cat > config.yml << EOF
snapshot: { retention: 2m }
dbs:
  - path: $PWD/live.db
    replica: { type: s3, endpoint: "$ENDPOINT", region: us-east-1, bucket: "$BUCKET", path: live }
EOF
    ;;
  write)
    sqlite3 live.db "delete from $next; insert into $next select randomblob(1000) from generate_series(1, 300)"
    litestream replicate -config config.yml -once -force-snapshot -enforce-retention
    acknowledge
    ;;
  verify)
    rm -f restored.db*
    litestream restore -config config.yml -o restored.db "$PWD/live.db"
    [ "$(sqlite3 restored.db 'pragma integrity_check')" = ok ]
    hash_of live.db > live.hash
    hash_of restored.db | cmp live.hash -
    ;;
esac
