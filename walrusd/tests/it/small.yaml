# A node writes zeros to its whole write-ahead log, so these tests give it the smallest one.
storage:
  wal-ring-bytes: 64MiB
  hot-tail-bytes: 32MiB
