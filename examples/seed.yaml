keys:
  - alias: orders
