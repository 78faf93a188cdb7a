# make packages && docker build -f deploy/Dockerfile --build-arg DEFAULTS=0.5 -t aspen:0.5.0 dist
FROM debian:13-slim

# The release whose defaults members and programs get. It is stated, so that a newer image does not change them.
ARG DEFAULTS
RUN test -n "$DEFAULTS" || { echo "give --build-arg DEFAULTS=RELEASE: 0.5 for a new cluster." \
 "To replace an image, give the ASPEN_DEFAULTS of that image, or its release if it has none." >&2; exit 1; }

COPY aspen_*.deb /tmp/
# Backups over HTTPS need the certificates.
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates /tmp/aspen_*.deb \
 && rm -r /tmp/aspen_*.deb /var/lib/apt/lists/* \
 && install -d -o 10001 -g 10001 -m 0700 /var/lib/aspen

USER 10001:10001
ENV ASPEN_DIR=/var/lib/aspen/data \
    ASPEN_DEFAULTS=$DEFAULTS \
    ASPEN_LISTEN=0.0.0.0:7000 \
    ASPEN_TICKET_FILE=/var/lib/aspen/cluster.ticket \
    ASPEN_TICKET=@/var/lib/aspen/cluster.ticket \
    ASPEN_NO_PRINT_TICKET=true \
    ASPEN_LOG=info
VOLUME /var/lib/aspen
EXPOSE 7000/udp

ENTRYPOINT ["aspen"]
CMD ["node"]
