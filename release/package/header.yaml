# As installed, this file starts a single-member cluster on localhost. For a larger cluster, uncomment and edit the
# addresses before the first start: from then on, the data directory determines the members.

