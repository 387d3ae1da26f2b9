# `docker compose up` builds sherd from this clone and starts one server, with S3 at http://127.0.0.1:9000 and the
# console at http://127.0.0.1:9001. packaging/compose has examples with several drives and nodes.
services:
  sherd:
    image: sherd:1.0.0-rc.3
    build: .
    pull_policy: build # the image is not in a registry
    environment: # from your shell, or from a file .env beside this file. Both default to minioadmin
      - SHERD_ROOT_USER
      - SHERD_ROOT_PASSWORD
    ports: # set your own credentials before you remove 127.0.0.1
      - "127.0.0.1:9000:9000"
      - "127.0.0.1:9001:9001"
    volumes:
      - data:/data
    stop_grace_period: 60s
volumes:
  data:
