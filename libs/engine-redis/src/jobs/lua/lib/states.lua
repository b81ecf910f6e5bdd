-- The states of a job, in the order of `JOB_STATES`. Those from COMPLETED on are final.
return { DELAYED = 1, WAITING = 2, RUNNING = 3, RETRYING = 4, COMPLETED = 5, FAILED = 6, CANCELLED = 7 }
