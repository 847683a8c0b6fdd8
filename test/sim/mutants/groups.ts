/** Mutants of consumer groups. Membership changes must never lose a record or give a partition two owners. */
import { type Mutant } from './mutant.ts'

const group = 'src/core/coordinator/group'
const shardService = 'src/engine/coordinator/group-shard-service.ts'
const memberTracker = 'src/engine/coordinator/member-tracker.ts'
const defaults = { scenario: 'groups', seedCountMax: 40 } as const

/** Edits of the coordinator's state machine, the engine that runs it, and the SDK. */
export const groupMutants: readonly Mutant[] = [
  {
    ...defaults,
    seedCountMax: 3,
    name: 'a partition is assigned while another member still owns it',
    inGate: true,
    file: `${group}/consumer/consumer-group.ts`,
    find: 'isFree: (topic, partition) => (ownerOf(group, topic, partition) ?? id) === id',
    replacement: `isFree: (topic, partition) => ownerOf(group, topic, partition) !== ''`,
  },
  {
    ...defaults,
    name: 'partitions can be added to the offsets topic',
    file: 'src/core/controller/topics/delete-and-grow.ts',
    find: 'const topic = isInternalTopic(growth.name)',
    replacement: `const topic = growth.name === ''`,
  },
  {
    ...defaults,
    name: 'a partition is reassigned before its owner has confirmed the revocation',
    file: `${group}/reconcile.ts`,
    find: 'if (revoking.size > 0 && ownsAny(owned, revoking)) {',
    replacement: 'if (revoking.size > 0 && target.size < 0) {',
  },
  {
    ...defaults,
    seedCountMax: 1,
    stagedIn: 'test/unit/core/coordinator/group-validation.test.ts',
    name: 'an offset commit is accepted without checking membership or ownership',
    file: `${group}/offsets.ts`,
    find: `  const rejection = validateCommitter(view, request)
  if (rejection !== undefined) return rejection
  const records: GroupRecord[] = []
  const partitions = request.partitions.map((item) => {
    const { topicId, partition, offset, leaderEpoch, metadata, isFromStart } = item
    const topic = view.topics.byId(topicId)
    const error =
      validatePartition(view, item, topic?.partitions.length) ?? validateOwner(view, request, item)`,
    replacement: `  const records: GroupRecord[] = []
  const partitions = request.partitions.map((item) => {
    const { topicId, partition, offset, leaderEpoch, metadata, isFromStart } = item
    const topic = view.topics.byId(topicId)
    const error = validatePartition(view, item, topic?.partitions.length)`,
  },
  {
    ...defaults,
    name: 'a new coordinator serves offsets before it has replayed its entire log',
    file: 'src/engine/state-machine/state-machine-replica.ts',
    find: '      if (this.#end >= upTo) {',
    replacement: `      if (leaderLog !== undefined) this.#end = log.endOffset()
      if (this.#end >= upTo) {`,
  },
  {
    ...defaults,
    name: 'offsets expire while the group has members',
    file: `${group}/offset-expiry.ts`,
    // Either of the two checks protects most groups, so the mutant skips both.
    find: `if (hasMembers(view, groupId)) return decided([], { expiredCount: 0 })
  const { groups, settings, topics } = view`,
    replacement: 'const { groups, settings, topics } = view\n  if (false)',
    seedCountMax: 10,
    stagedIn: 'test/unit/core/coordinator/offset-expiry.test.ts',
  },
  {
    ...defaults,
    name: "a member's session expires after a tenth of its timeout",
    file: memberTracker,
    find: 'classic?.sessionTimeoutMs ?? sessionMsOfGroup',
    replacement: '(classic?.sessionTimeoutMs ?? sessionMsOfGroup) / 10',
  },
  {
    ...defaults,
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/coordinator/session-expiry.test.ts',
    name: 'a timed-out member is removed although it has sent a heartbeat since',
    file: memberTracker,
    find: `why === 'silent' && !this.sessions`,
    replacement: `why === undefined && !this.sessions`,
  },
  {
    ...defaults,
    name: 'a new coordinator starts no session timers for loaded members, so dead members keep their partitions',
    file: shardService,
    find: 'for (const groupId of loaded.value.ids()) service.#members.trackGroup(groupId)',
    replacement: '',
  },
  {
    ...defaults,
    name: 'a removed member keeps ownership of its partitions',
    file: `${group}/consumer/consumer-group.ts`,
    find: 'if (owners.get(key) === memberId) owners = owners.delete(key)',
    replacement: '',
  },
  {
    ...defaults,
    seedCountMax: 1,
    stagedIn: 'test/unit/core/coordinator/lost-heartbeat-response.test.ts',
    name: 'the assignment is not resent to a member whose heartbeat response was lost',
    file: `${group}/consumer/consumer-heartbeat.ts`,
    find: 'return rebalanceTimeoutMs !== undefined && topicNames !== undefined && owned !== undefined',
    replacement:
      'return rebalanceTimeoutMs === -1 && topicNames !== undefined && owned !== undefined',
  },
  {
    ...defaults,
    name: 'a former coordinator never loads its shard again',
    file: 'src/engine/state-machine/state-machine-replica.ts',
    find: 'if (this.#active?.term.isActive() === false) this.#deactivate()',
    replacement: '',
    stagedIn: 'test/integration/engine/state-machine/restored-records.test.ts',
  },
  {
    ...defaults,
    stagedIn: 'test/unit/core/coordinator/forward-only-commits.test.ts',
    name: "a late forward-only commit rewinds the group's offset",
    file: `${group}/offsets.ts`,
    find: 'if (request.onlyForward === true && isBehind(view, request, item)) return { topicId, partition }',
    replacement: '',
  },
  {
    ...defaults,
    stagedIn: 'test/integration/engine/client/group/commits.test.ts',
    name: 'the SDK commits records that were delivered but not yet processed',
    file: 'src/engine/client/group/group-partition.ts',
    find: 'return this.unfinished ?? this.reader.resumeOffset()',
    replacement: 'return this.reader.resumeOffset()',
  },
  {
    ...defaults,
    name: 'queued records of a lost partition are still passed to the handler',
    file: 'src/engine/client/group/handler-run.ts',
    find: 'return reader.isPaused || hasEnded() ? undefined',
    replacement: 'return reader.isPaused ? undefined',
    stagedIn: 'test/integration/engine/client/group/group-run.test.ts',
  },
  {
    name: 'a stale heartbeat is applied after a newer one',
    file: 'src/engine/coordinator/sessions.ts',
    find: 'newest === reportNumber',
    replacement: 'true',
    scenario: 'groups',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/client/group/lost-responses.test.ts',
  },
  {
    name: 'a new coordinator trusts a heartbeat that was meant for its predecessor',
    file: 'src/engine/coordinator/sessions.ts',
    find: 'session.isInherited = true',
    replacement: 'session.isInherited = false',
    scenario: 'groups',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/client/group/lost-responses.test.ts',
  },
  {
    name: 'a member forgets that a commit without a response may have succeeded',
    file: 'src/engine/client/group/offset-committer.ts',
    find: 'if (offset >= (partition.unacknowledged ?? 0)) partition.unacknowledged = offset',
    replacement: 'if (offset < 0) partition.unacknowledged = offset',
    scenario: 'groups',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/client/group/lost-responses.test.ts',
  },
  {
    name: 'a rejected backward commit blocks the commits of other partitions',
    file: 'src/engine/client/group/offset-committer.ts',
    find: 'errors.set(partition, new SluiceError(error.code, error.message))',
    replacement: 'throw new SluiceError(error.code, error.message)',
    scenario: 'groups',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/client/group/lost-responses.test.ts',
  },
  {
    name: 'a stale commit is applied after a newer one',
    file: 'src/core/coordinator/group/offsets.ts',
    find: 'commitNumber < source.commitNumber',
    replacement: 'commitNumber < 0',
    scenario: 'groups',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/client/group/lost-responses.test.ts',
  },
  {
    ...defaults,
    name: 'the process exits while its member waits for a coordinator response',
    stagedIn: 'test/integration/engine/client/group/membership.test.ts',
    file: 'src/engine/client/group/membership.ts',
    find: 'keepAlive(this.#ports.clock)',
    replacement: 'undefined',
  },
  {
    ...defaults,
    name: 'a record overtakes records that are waiting for membership confirmation',
    stagedIn: 'test/integration/engine/client/group/member-liveness.test.ts',
    file: 'src/engine/client/consumer/fetch-collector.ts',
    find: 'this.#yielding !== undefined || ',
    replacement: '',
  },
  {
    ...defaults,
    name: 'a member that stalled for a session timeout resumes without confirming its membership',
    stagedIn: 'test/integration/engine/client/group/member-liveness.test.ts',
    file: 'src/engine/client/consumer/fetch-collector.ts',
    find: 'await this.#confirmed?.(signal)',
    replacement: '',
  },
  {
    ...defaults,
    name: 'a transaction commits offsets of unprocessed records when their partition is revoked',
    stagedIn: 'test/integration/engine/client/group/transactional-run.test.ts',
    file: 'src/engine/client/group/transactional-run.ts',
    find: 'partition.redeliverFrom(record.offset)',
    replacement: "if (partition.phase === 'reading') partition.redeliverFrom(record.offset)",
  },
  {
    ...defaults,
    name: 'a stale join is accepted while a newer one waits for its commit',
    stagedIn: 'test/integration/engine/coordinator/sessions.test.ts',
    file: 'src/engine/coordinator/sessions.ts',
    find: 'this.#joining.get(key) ?? 0, reportNumber)',
    replacement: 'reportNumber)',
  },
  {
    ...defaults,
    name: 'a member that changes its subscription keeps fetching lost partitions forever',
    stagedIn: 'test/integration/engine/client/group/member-liveness.test.ts',
    file: 'src/engine/client/group/group-session.ts',
    find: 'this.#updateReaders() // including those',
    replacement: '// including those',
  },
  {
    ...defaults,
    name: 'handlers that yielded together resume without checking how long the previous one ran',
    stagedIn: 'test/integration/engine/client/group/member-liveness.test.ts',
    file: 'src/engine/client/group/handler-run.ts',
    find: 'while (collector.isYieldDue() && !hasEnded())',
    replacement: 'if (collector.isYieldDue() && !hasEnded())',
  },
  {
    name: 'a handler that seeks inside a transaction still receives the rest of its batch',
    file: 'src/engine/client/group/transactional-run.ts',
    find: 'if (!owner.isCurrent()) return',
    replacement: '',
    scenario: 'groups',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/client/group/transactional-run.test.ts',
  },
  {
    name: 'a new session does not record the sequence number of its join',
    file: 'src/engine/coordinator/sessions.ts',
    find: 'session.reportNumber = Math.max(session.reportNumber, this.#joining.get(key) ?? 0)',
    replacement: '{}',
    scenario: 'groups',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/coordinator/sessions.test.ts',
  },
]
