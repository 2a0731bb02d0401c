services:
  report:
    image: busybox
    deploy:
      mode: replicated-job
      labels: {skep.schedule: "*/20 3 * JAN mon-fri", skep.time-zone: Europe/Berlin, skep.time-limit: 90m}
  tidy:
    image: busybox
    deploy: {mode: global-job, labels: {skep.schedule: "@every 90m"}}
