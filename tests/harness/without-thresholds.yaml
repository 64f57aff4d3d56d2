health:
  memory: {warning: 100}
  disk: {warning: 100}
  cpu: {warning: 100}
