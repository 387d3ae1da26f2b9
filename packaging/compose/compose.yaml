# One server with four drives. SHERD_ROOT_USER and SHERD_ROOT_PASSWORD come from the environment, or from a file .env beside this one.
# On a real server each drive is a separate disk. Replace the volume with its path: /mnt/drive1:/data1
services:
  sherd:
    image: sherd:1.0.0-rc.1
    command: server /data{1...4}
    environment:
      SHERD_ROOT_USER: ${SHERD_ROOT_USER:?the name of the administrator}
      SHERD_ROOT_PASSWORD: ${SHERD_ROOT_PASSWORD:?at least 8 characters}
      SHERD_BUCKETS: first
    ports:
      - "9000:9000"
      - "9001:9001" # the web console
    volumes:
      - drive1:/data1
      - drive2:/data2
      - drive3:/data3
      - drive4:/data4
    healthcheck:
      test: [CMD, docker-healthcheck.sh]
      interval: 10s
      timeout: 5s
      retries: 5
    stop_grace_period: 60s
    restart: unless-stopped
volumes:
  drive1:
  drive2:
  drive3:
  drive4:
