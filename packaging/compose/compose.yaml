# One server with four drives. The variables come from the environment, or from a file .env beside this one. Needs Compose 2.23.1.
# On a real server each drive is a separate disk. Replace the volume with its path: /mnt/drive1:/data1
services:
  sherd:
    image: sherd:1.0.0-rc.3
    command: server /data{1...4}
    environment:
      SHERD_ROOT_USER: ${SHERD_ROOT_USER:?the name of the administrator}
      SHERD_ROOT_PASSWORD: ${SHERD_ROOT_PASSWORD:?at least 8 characters}
      APP_SECRET: ${APP_SECRET:?the secret key of the user app, at least 8 characters}
    configs:
      - source: set-up
        target: /docker-entrypoint-initdb.d/set-up.sh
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
configs:
  set-up: # runs at every start
    content: |
      mc mb --ignore-existing local/uploads
      mc ilm rule import local/uploads <<'END'
      {"Rules": [{"ID": "tmp", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 7}}]}
      END
      # Only for a new user, so that a restart does not restore a revoked secret or permission.
      if ! mc admin user info local app > /dev/null 2>&1; then
        mc admin policy create local uploads - <<'END'
      {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::uploads/*"}]}
      END
        mc admin user add local app "$$APP_SECRET"
        mc admin policy attach local uploads --user app
      fi
volumes:
  drive1:
  drive2:
  drive3:
  drive4:
