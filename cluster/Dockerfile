# Image of the `sluice` command. Without arguments it runs a single-node cluster with a generated password.
#
#   docker build -f cluster/Dockerfile -t sluice .
#   docker run -d --name sluice -p 127.0.0.1:7092:7092 -v sluice:/data sluice
#   docker exec sluice cat /data/admin-password
#
# Any Linux with Node 26 and a shell can be the base. If no registry is reachable,
# scripts/build-image builds a base image from the files of this host.
ARG BASE=node:26-slim
ARG PAGES=pages

# The console is built with tools that the final image does not need.
# scripts/build-image passes an image with the prebuilt console.
FROM ${BASE} AS pages
WORKDIR /sluice
COPY package.json package-lock.json tsconfig.json .npmrc ./
COPY src src
COPY scripts/entry scripts/entry
RUN [ -d node_modules ] || { npm ci --ignore-scripts && node scripts/entry/pages.js; }

FROM ${PAGES} AS built

FROM ${BASE}

WORKDIR /sluice
COPY package.json package-lock.json .npmrc ./
# The base image from scripts/build-image already contains the packages.
RUN [ -d node_modules ] || { npm ci --omit=dev --ignore-scripts && npm cache clean --force; }
COPY proto proto
COPY src src
COPY scripts/entry scripts/entry
COPY cluster/container cluster/container
COPY --from=built /sluice/dist/console dist/console

# Group 0 needs write access, because some platforms run images as an arbitrary user in that group.
RUN node -e "for (const path of ['/data', '/credentials', '/sluice/.compiled']) { fs.mkdirSync(path); fs.chownSync(path, 1000, 0); fs.chmodSync(path, 0o775) }"
USER 1000:1000
# Warming Node's compile cache here shortens each start and saves 25 MB of memory.
ENV NODE_COMPILE_CACHE=/sluice/.compiled UV_THREADPOOL_SIZE=16 NODE_ENV=production
RUN node scripts/entry/compile.js

VOLUME /data
EXPOSE 7092 7093 7080
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s \
  CMD ["node", "-e", "http.get('http://127.0.0.1:' + (process.env.SLUICE_HTTP_LISTENER ?? ':7080').split(':').pop() + '/readyz', ({ statusCode }) => process.exit(statusCode === 200 ? 0 : 1)).on('error', () => process.exit(1))"]
ENTRYPOINT ["node", "scripts/entry/sluice.js"]
CMD ["start", "--config", "cluster/container/node.properties", "--format-if-new", "--standalone", "--admin-password-file", "/data/admin-password"]
