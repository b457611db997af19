# Divvy on this machine. divvy.yaml(5) explains every key and its default; lines
# with a # in front are examples. After a change: divvyd --check, then systemctl
# restart divvyd (jobs keep running).

# New cards are watched, not touched. To use one: 'divvy pool gpu0 queue', and
# 'divvy mode gpu0 slices' to choose what it may become.
cards:
  default: {pool: off, mode: auto}

# An empty card in mode auto changes its MIG mode as soon as a job needs that, unless
# another job starts there within this time and needs the card as it is.
#mode_hold: 10m

# The time limit of jobs that name none, and the longest that a job may ask for.
# Without these lines there is no limit: right for a trial, wrong for a shared server.
#default_time: 1d
#max_time: 7d

# Members of this Unix group are operators: they may change all jobs and cards.
#operators: divvy

# auto: jobs cannot open each other's GPUs, where the machine can enforce that;
# require: divvyd does not start on a machine that cannot.
#isolation: auto

# Who shares the cards. The account that has used the least of its share goes first.
# Without accounts every user is a separate account.
#accounts:
#  nlp:    {groups: [nlp-lab], share: 2}
#  vision: {users: [alice, bob], limits: {cards: 4}}
#  guests: {users: ["*"]}
