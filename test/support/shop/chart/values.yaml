# HOST:PORT of the registry with the images nginx and postgres.
registry: ""
database:
  # The node with the taint dedicated=db, and the folder on it that becomes the local volume.
  node: w-3
  folder: /var/lib/shop
