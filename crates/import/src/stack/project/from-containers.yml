services:
  app:
    image: home-app
    ports:
      - {published: 8080, target: 80, mode: host}
    volumes:
      - /srv/home/www:/www:ro
      - app-cache:/var/cache
    networks:
      default:
        aliases:
          - home-app-1
    depends_on:
      - db
    deploy:
      endpoint_mode: dnsrr
      placement:
        constraints:
          - node.labels.skep.node == n1
      labels:
        skep.replaces: home-app-1=unless-stopped

  db:
    image: localhost/db:1
    environment:
      DB_PASSWORD: "${DB_DB_PASSWORD:?see .env}"
    volumes:
      - data:/data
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
  default:
    name: home_default_overlay

volumes:
  app-cache:
    external: true
    name: "0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f"
  data:
