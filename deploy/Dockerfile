# make packages && docker build -f deploy/Dockerfile -t aspen:0.5.0 dist
FROM debian:13-slim

COPY aspen_*.deb /tmp/
# Backups over HTTPS need the certificates.
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates /tmp/aspen_*.deb \
 && rm -r /tmp/aspen_*.deb /var/lib/apt/lists/* \
 && install -d -o 10001 -g 10001 -m 0700 /var/lib/aspen

USER 10001:10001
# ASPEN_DEFAULTS stays the same in later images, so that a new tag changes no result.
ENV ASPEN_DIR=/var/lib/aspen/data \
    ASPEN_DEFAULTS=0.4 \
    ASPEN_LISTEN=0.0.0.0:7000 \
    ASPEN_TICKET_FILE=/var/lib/aspen/cluster.ticket \
    ASPEN_TICKET=@/var/lib/aspen/cluster.ticket \
    ASPEN_NO_PRINT_TICKET=true \
    ASPEN_LOG=info
VOLUME /var/lib/aspen
EXPOSE 7000/udp

ENTRYPOINT ["aspen"]
CMD ["node"]
