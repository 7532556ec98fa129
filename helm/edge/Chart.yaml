apiVersion: v2
name: edge
description: Coordinates CDN edge caches that serve live video, by gossip and with no central controller.
type: application
version: 0.6.0
appVersion: "0.6.0"
# 1.28 is the first version that labels a pod of a StatefulSet with its number (public.template's {ordinal}).
kubeVersion: ">=1.28.0-0"
icon: data:image/svg+xml;base64,PHN2ZyB4bWxucz0iaHR0cDovL3d3dy53My5vcmcvMjAwMC9zdmciIHZpZXdCb3g9IjAgMCAzMiAzMiI+PGNpcmNsZSBjeD0iMTYiIGN5PSIxNiIgcj0iMTIiIGZpbGw9Im5vbmUiIHN0cm9rZT0iIzM1Yzc5NiIgc3Ryb2tlLXdpZHRoPSI0Ii8+PGNpcmNsZSBjeD0iMTYiIGN5PSIxNiIgcj0iNCIgZmlsbD0iIzM1Yzc5NiIvPjwvc3ZnPgo=
keywords:
  - cdn
  - gossip
  - hls
  - live video
  - swim
maintainers:
  - name: The edge maintainers
annotations:
  artifacthub.io/category: networking
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "false"
  artifacthub.io/prerelease: "true"
  artifacthub.io/images: |
    - name: edge
      image: localhost/edge:0.6.0
    - name: nginx
      image: docker.io/nginxinc/nginx-unprivileged:1.30-alpine
    - name: haproxy
      image: docker.io/library/haproxy:3.0-alpine
  artifacthub.io/changes: |
    - kind: changed
      description: The default image has the tag 0.6.0.
