"""The bench `wide`: each feature of Fleet beside the program that a user would choose instead.

A *row* gives the same work to a peer and to each interface of Fleet. Both take turns on one machine, so the ratio of
their times holds even if the machine's speed changes. `rows` defines the work, `comparison` times it, and `report`
prints the ratios. The method is in `benches/README.md`. The bench runs only on Linux.
"""
