# The image of `make package`, for the architecture of the container engine. In the root of a clone:
#
#     docker build -f src/packaging/Dockerfile -t localhost/cmq:0.9.0 .

FROM debian:12 AS build
WORKDIR /cmq
COPY third_party/install.sh third_party/lists.sh third_party/debian.txt third_party/libraries.txt third_party/
RUN sh third_party/install.sh packaging && apt-get install -y --no-install-recommends git make
COPY . .
# From Windows every file arrives executable, and debhelper would run its lists of files.
RUN find . -path ./build -prune -o -type f -exec chmod 644 {} + && \
    grep -rlIZ --exclude-dir=build '^#!' . | xargs -0 chmod 755
# With these folders, git finds the commit for `cmq version` in the little that .dockerignore admits.
RUN mkdir -p .git/objects .git/refs
RUN make package CCACHE=
RUN mkdir /image && tar -C /image --numeric-owner -xpf build/package/image/layer

# `make test-package` checks that this is the configuration that image.sh writes.
FROM scratch
COPY --from=build /image/ /
ENV PATH=/usr/local/bin:/usr/bin:/bin HOME=/var/lib/cmq XDG_CONFIG_HOME=/tmp
USER 999:999
WORKDIR /var/lib/cmq
VOLUME /var/lib/cmq
EXPOSE 7800/tcp
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --start-period=60s CMD ["cmq", "health"]
LABEL org.opencontainers.image.title=cmq org.opencontainers.image.version=0.9.0
CMD ["cmq-start"]
