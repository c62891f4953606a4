# An image with simba-all as /usr/local/bin/simba. Build it in the root of the repository:
#
#   docker build -f cmd/simba-all/Dockerfile -t simba .
#
# The binary is static, so the image of your job can take it: COPY --from=simba /usr/local/bin/simba /usr/local/bin/
# This file has never been built.
FROM golang:1.27 AS build
WORKDIR /src
COPY . .
RUN CGO_ENABLED=0 go -C cmd/simba-all build -trimpath -ldflags='-s -w' -o /simba

FROM alpine:3
# Without it, the jobs ignore TZ.
RUN apk add --no-cache tzdata
COPY --from=build /simba /usr/local/bin/simba
USER 65534:65534
ENTRYPOINT ["simba"]
