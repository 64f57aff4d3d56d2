# Takes about ten seconds, so you can follow it in the web UI: a loop, parallel branches, and an error that is retried and caught.
#   fleetctl submit docs/examples/tour.yaml --watch
document:
  dsl: 1.0.3
  namespace: examples
  name: tour
  version: 1.0.0
  title: Process three orders
do:
  - findOrders:
      set:
        orders: [12.5, 40, 7]
  - eachOrder:
      for: { each: price, in: .orders }
      do:
        - check:
            wait: { seconds: 1 }
        - addUp:
            set:
              total: ${ (.total // 0) + $price }
      export:
        as: '${ { total: .total } }'
  - prepare:
      fork:
        branches:
          - pack:
              wait: { seconds: 3 }
          - printLabel:
              wait: { seconds: 2 }
  - ship:
      try:
        - bookCarrier:
            raise:
              error:
                type: https://fleet.example/errors/carrier
                status: 503
                title: The carrier is not available
      catch:
        retry:
          delay: { seconds: 1 }
          limit:
            attempt: { count: 2 }
        do:
          - usePost:
              set: { carrier: post }
  - report:
      set:
        total: ${ $context.total }
        carrier: ${ .carrier }
