# What a swarm needs in addition to the other files. Values here win.

services:
  app:
    build: !reset null
    links: !reset null
    image: home-app
    ports:
      - {published: 8080, target: 80, mode: host}
    volumes:
      - app-cache:/var/cache
      - /srv/home/www:/www:ro
    networks:
      default:
        aliases:
          - home-app-1
    deploy:
      endpoint_mode: dnsrr
      placement:
        constraints:
          - node.labels.skep.node == n1
      labels:
        skep.replaces: home-app-1=unless-stopped

  db:
    shm_size: !reset null
    volumes:
      - {type: tmpfs, target: /dev/shm, tmpfs: {size: 1G}}
    networks:
      default:
        aliases:
          - home-db-1
          - sql
    deploy:
      endpoint_mode: dnsrr
      placement:
        constraints:
          - node.labels.skep.node == n1
      labels:
        skep.replaces: home-db-1=always

networks:
  default: !override {name: home_default_overlay}

volumes:
  app-cache:
    external: true
    name: "0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f"
