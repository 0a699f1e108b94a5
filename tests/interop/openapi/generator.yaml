# What is generated is run, not read.
post_hooks: []
