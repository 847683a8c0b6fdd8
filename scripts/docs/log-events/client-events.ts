/** The catalog of the events that the SDK and Streams log. */
import { debug, info, type LogEvents, warn } from './entry.ts'

export const clientEvents: LogEvents = {
  'still-waiting': warn(
    'waits',
    'An operation has been retried for more than 2 s.',
    'Read `reason`. If it continues, run `sluice doctor`.',
  ),
  'unknown-option-ignored': warn(
    'input',
    'An argument has no effect, and would not change any record.',
    'Correct or remove the argument that `reason` names.',
  ),
  'ambiguous-argument': warn(
    'various',
    'A key, value, delay, cron expression or time zone was accepted, but may not have the intended effect. Logged once per client and reason.',
    'Use one of the forms that `reason` gives.',
  ),
  'records-not-acknowledged': warn(
    'stops',
    'Records of `sendMany` failed after the call had resolved.',
    'Await `flush`, which rejects with the error, and check its [`outcome`](../build/error-handling.md#did-the-operation-happen) before you send them again.',
  ),
  'transaction-not-aborted': warn(
    'waits',
    'A failed transaction could not be aborted. It stays open until its timeout at the latest.',
    'Nothing, or run `sluice transaction abort ID` to unblock consumers sooner.',
  ),
  'connector-retrying': warn(
    'waits',
    'A PostgreSQL connector has lost its database or the cluster, and will resume from its stored position.',
    'Read `reason`. If it continues, check the database and run `sluice doctor`.',
  ),
  'connector-advice': warn(
    'various',
    'A PostgreSQL connector is waiting or slowed down, or has left something for an administrator.',
    'Follow `reason`.',
  ),
  'offset-out-of-range': warn(
    'requested',
    "A reader's offset is no longer in the log, usually because of retention. It continues at `to`, because its `outOfRange` option says so or because it wants only the records that remain.",
    'Raise the retention, or consume faster. Without `outOfRange`, a consumer fails instead.',
  ),
  'topic-was-recreated': warn(
    'requested',
    'A topic was deleted and recreated. The consumer reads the new topic from its beginning. If it knew of unread records in the old one, it fails first.',
    'Nothing, if the deletion was intended.',
  ),
  'group-partitions-stuck': warn(
    'waits',
    'The group has made no progress for `stuckAfterMs`.',
    'Read `reason`. See [A consumer group lags](../operate/troubleshooting.md#a-consumer-group-lags).',
  ),
  'group-member-waits': warn(
    'waits',
    'A consumer cannot join its group yet.',
    'Read `reason`. If another member has its `instanceId`, give each a unique one.',
  ),
  'group-commit-failed': warn(
    'waits',
    'An offset commit failed. Uncommitted records may be delivered again.',
    'If it repeats, read `cause` and run `sluice doctor`.',
  ),
  'group-not-left': warn(
    'waits',
    'A member could not notify the coordinator that it is leaving.',
    'Nothing. Its partitions move by the session timeout at the latest.',
  ),
  'group-partitions-assigned': info('This member was assigned partitions.'),
  'group-partitions-revoked': info('This member released partitions.'),
  'group-partitions-lost': info('Another member may already own partitions of this member.'),
  'metadata-refresh-failed': debug('The client could not refresh its view of the cluster.'),
}

export const handlersEvents: LogEvents = {
  'first-dead-letter': warn(
    'waits',
    'A `run` wrote its first dead-letter record. Later ones are not logged.',
    'Inspect them with `sluice dlq list TOPIC`.',
  ),
  'flow-job-dead': warn(
    'waits',
    'A job of a flow has used its last attempt, and stays in its flow. Later ones are not logged.',
    'Find it with `sluice job list QUEUE --state dead`, and retry or cancel it.',
  ),
  'failure-callback-threw': warn(
    'waits',
    '`retry.when`, `onFailure` or `onAttemptFailed` threw for the first time in a `run`.',
    'Fix the callback.',
  ),
  'handler-abandoned': warn(
    'waits',
    'A handler kept running after its time limit.',
    'Pass its `signal` to the calls that it awaits. See [Time limit](../build/consuming.md#time-limit).',
  ),
  'queue-handlers-stuck': warn(
    'waits',
    'Handlers have run for longer than `stuckAfterMs`, or are delaying a shutdown.',
    "Set `handlerTimeoutMs`, and pass the handler's `signal` to slow calls.",
  ),
  'queue-locks-lost': warn(
    'waits',
    'The locks of running jobs expired, so other workers may receive them.',
    'Check the connection to the brokers, and whether the process was frozen or its event loop stuck. Raise `lockMs` if needed.',
  ),
  'queue-thread-replaced': warn(
    'waits',
    'A thread of a job handler ended outside any job, or could not load its module again. The worker starts another.',
    'Fix the error in the reason. It usually comes from a timer or a connection that the module has started.',
  ),
  'queue-job-too-new': warn(
    'waits',
    'A job was added with a higher `version` than this worker has. It waits for a newer worker, and uses no attempt.',
    'Finish the deployment. After a rollback, start a worker of that `version` until those jobs are done.',
  ),
  'queue-job-stalled': warn(
    'waits',
    'The previous worker of a job crashed or was unresponsive. That used an attempt, and the job runs again or is dead.',
    'Check why that worker stopped. Make handlers idempotent, because the attempt may have had effects.',
  ),
  'queue-final-acknowledgement-failed': warn(
    'waits',
    'A stopping worker could not send its last acknowledgements. Those jobs are redelivered.',
    'Nothing, if handlers are idempotent. Run `sluice doctor`.',
  ),
  'job-result-not-stored': warn(
    'stops',
    'A job completed, but its result was too large or not JSON.',
    'Return less, or raise `results.bytesMax`. See [Results and progress](../build/job-status.md#results-and-progress).',
  ),
  'retry-not-written': warn(
    'waits',
    'A job could not be written to the retry topic, and is retried after one minute.',
    'Fix what `reason` names, such as a missing ACL.',
  ),
  'queue-definition-differs': warn(
    'requested',
    'A job queue runs with other limits or a newer definition than this process declares.',
    'Finish the deployment, or compare the options with `sluice queue limits`.',
  ),
  'purge-count-approximate': warn(
    'advice',
    'A queue was purged, but the `count` that `purge` has returned is only an upper limit.',
    'If you need the exact number, pass a longer `timeoutMs` to later purges.',
  ),
  'retry-topic-shared': warn(
    'waits',
    'The retry topic has jobs of another queue, which this worker leaves to that queue.',
    'Give each queue its own `retry.topic`.',
  ),
  'retry-topic-unreadable': warn(
    'waits',
    'This worker may not read the retry topic, so its jobs wait.',
    'Grant `read` on that topic.',
  ),
  'retry-topic-unbounded': warn(
    'advice',
    "The retry topic was created with unlimited retention, because the worker could not read the settings of the queue's topic.",
    'Copy those settings to the retry topic.',
  ),
  'former-retries-kept': warn(
    'waits',
    'A new group may receive the retries of an earlier group with the same name.',
    'Fix what `reason` names. To discard them, [purge the queue](../build/job-status.md#purge-a-queue).',
  ),
  'former-retries-discarded': info(
    'A new group discarded the retries of an earlier group with the same name.',
  ),
}

export const streamsEvents: LogEvents = {
  'streams-record-failed': warn(
    'requested',
    'A record failed, and `onError` skipped or dead-lettered it.',
    'Read `operator` and `cause`. `place` identifies the record.',
  ),
  'streams-records-dropped': warn(
    'waits',
    'An operator cannot use records that are late or lack a key. They are kept in the topic `APPLICATION-dropped-records`, unless `droppedRecords` is `discard`.',
    'Read `reason`. Raise `graceMs`, or fix the keys or timestamps.',
  ),
  'streams-join-misses': warn(
    'input',
    'A join finds no rows, because its table is newer than its stream.',
    'Apply the remedy in `reason`, then reset the application.',
  ),
  'streams-watermarks-interrupted': warn(
    'waits',
    'A join waits for a side that lags.',
    'Apply the remedy in `reason`.',
  ),
  'streams-upgrade-waiting': warn(
    'waits',
    'This instance runs no tasks until the instances that use stream time have stopped.',
    'Continue the rolling deployment, or stop the instance that `reason` names.',
  ),
  'streams-tasks-blocked': warn(
    'waits',
    'The coordinator reports why tasks cannot run, such as a missing topic.',
    'Fix what `detail` names.',
  ),
  'streams-tasks-restarted': warn(
    'waits',
    'A transaction was aborted, so the tasks restart from their last commit.',
    'Nothing after a failover. If it repeats, read `cause`.',
  ),
  'streams-repartition-purge-failed': warn(
    'advice',
    'Processed records of a repartition topic could not be deleted.',
    'If it repeats, read `cause`, and check that the application has `delete` on that topic.',
  ),
  'streams-checkpoint-not-written': warn(
    'waits',
    'The stores could not be saved at shutdown. The next start restores more from the changelogs.',
    'Check the disk of `stateDir`.',
  ),
  'streams-stores-corrupt': warn(
    'hardware',
    'The stores in `stateDir` are corrupt, and are restored from their changelogs.',
    'Check that disk.',
  ),
  'streams-call-retried': warn(
    'waits',
    'A call of an asynchronous operator has failed and is retried. Logged at most once a minute for each operator.',
    'Check the service that it calls.',
  ),
  'streams-store-filling': info(
    'A new store is computed from earlier records before its tasks start.',
  ),
  'streams-partitions-added': info(
    'Input topics have gained partitions. The process restarts its tasks to read them.',
  ),
  'streams-tasks-moved': info('Tasks were assigned to this process or revoked from it.'),
  'streams-transaction-not-aborted': debug(
    'An open transaction could not be aborted, and is left to its timeout.',
  ),
}
