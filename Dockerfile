# Builds the container image from the sources, on any system with Docker or Podman (docs/deploy/containers.md):
#   docker build -t sherd:1.0.0-rc.3 .

FROM docker.io/library/node:24-bookworm-slim AS build
RUN apt-get update && apt-get install --yes --no-install-recommends gcc libc6-dev

WORKDIR /sherd
ENV PATH=/sherd/.tools/bin:$PATH

# The dependencies come first, so that a change in the sources does not download them again. A checkout on Windows has
# no executable bits.
COPY package.json bun.lock bunfig.toml ./
COPY scripts/setup.sh scripts/fetch-bun.sh scripts/bun.sha512 scripts/
RUN chmod +x scripts/*.sh && scripts/setup.sh

# The bill of materials bundles the sources again, and needs a codec in build/. New volumes take the owner of /data.
COPY . .
RUN find scripts packaging -name '*.sh' -exec chmod +x {} + && \
    arch=$(dpkg --print-architecture) && \
    scripts/build.sh "$arch-dynamic" && \
    cp "build/codec-$arch/libsherd-codec.so" build/ && \
    packaging/image/files.sh "$arch" /image && \
    chown 1000:1000 /image/app/data

FROM scratch
COPY --from=build /image/base/ /
COPY --from=build /image/app/ /

# `make image` also reads the following settings, with packaging/image/settings.ts.
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    SSL_CERT_FILE=/etc/ssl/certs/ca-certificates.crt \
    MC_CONFIG_DIR=/tmp/.mc \
    SHERD_INIT_PROGRAM=/usr/bin/docker-initdb.sh

# These are file names, not secrets. They match MinIO's image, so that Docker secrets are found without a setting.
ENV MINIO_CONFIG_ENV_FILE=config.env \
    MINIO_ROOT_USER_FILE=access_key \
    MINIO_ROOT_PASSWORD_FILE=secret_key \
    MINIO_ACCESS_KEY_FILE=access_key \
    MINIO_SECRET_KEY_FILE=secret_key \
    MINIO_KMS_SECRET_KEY_FILE=kms_master_key

LABEL org.opencontainers.image.title=sherd \
      org.opencontainers.image.version=1.0.0-rc.3 \
      org.opencontainers.image.licenses=Apache-2.0

VOLUME /data
EXPOSE 9000/tcp 9001/tcp
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=30s --timeout=5s --start-period=60s --retries=3 \
    CMD ["/usr/bin/docker-healthcheck.sh", "--if-server"]
ENTRYPOINT ["/usr/bin/docker-entrypoint.sh"]
CMD ["server", "/data"]
