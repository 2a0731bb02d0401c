# A service for each way to give it files. docs/sharing.md explains them.
x-service: &service
  image: python:3-alpine
  deploy: {update_config: {failure_action: rollback}}

services:
  # The nodes have a copy of this file.
  copies:
    <<: *service
    command: python -u /server.py Pong
    volumes: ["./server.py:/server.py:ro"]

  # Goes on with its files, wherever it runs.
  writer:
    <<: *service
    command: sh -c 'while date >> /data/log; do sleep 10; done'
    volumes: ["data:/data"]

  # Reads the NAS over NFS and over SMB.
  player:
    <<: *service
    command: sh -c 'ls /media /films; sleep infinity'
    volumes: ["media:/media:ro", "/mnt/films:/films:ro"]

  # Reads a folder of another server over SSH.
  archive:
    <<: *service
    command: sh -c 'ls /archive; sleep infinity'
    volumes: ["archive:/archive:ro"]

  # skep keeps a database where its files are.
  database:
    <<: *service
    command: sh -c 'while date >> /data/log; do sleep 10; done'
    volumes: ["database:/data"]

volumes:
  archive: {driver: sshfs, driver_opts: {sshcmd: "backup@192.168.2.8:/srv/archive"}}
  data: {share: shared/writer}
  media: {share: media}
  database:
