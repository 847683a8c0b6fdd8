/** Planted bugs of consumer groups: members that come and go must lose nothing, and never own a partition twice. */
import { type Mutant } from './mutant.ts'

const group = 'src/core/coordinator/group'
const desk = 'src/engine/coordinator/group-desk.ts'
const found = { scenario: 'groups', seedCountMax: 40 } as const

/** Planted into the coordinator's decisions, into the engine that runs it, and into the SDK. */
export const groupMutants: readonly Mutant[] = [
  {
    ...found,
    seedCountMax: 3,
    name: 'a partition is given away while another member owns it',
    inGate: true,
    file: `${group}/consumer-group.ts`,
    find: 'isFree: (topic, partition) => ownerOf(group, topic, partition) === undefined',
    replacement: `isFree: (topic, partition) => ownerOf(group, topic, partition) !== ''`,
  },
  {
    ...found,
    name: 'the topic that keeps offsets gets more partitions',
    file: 'src/core/controller/topics/change.ts',
    find: 'const topic = isInternalTopic(growth.name)',
    replacement: `const topic = growth.name === ''`,
  },
  {
    ...found,
    name: 'a partition is free as soon as its owner was told to let go',
    file: `${group}/reconcile.ts`,
    find: 'if (revoking.size > 0 && holdsAny(owned, revoking)) {',
    replacement: 'if (revoking.size > 0 && target.size < 0) {',
  },
  {
    ...found,
    seedCountMax: 1,
    stagedIn: 'test/unit/core/coordinator/refusals.test.ts',
    name: 'whoever was in the group once may commit for any partition',
    file: `${group}/offsets.ts`,
    find: `  const refusal = refuseMember(view, request)
  if (refusal !== undefined) return refusal
  const records: GroupRecord[] = []
  const partitions = request.partitions.map((item) => {
    const { topicId, partition, offset, leaderEpoch, metadata, isFromStart } = item
    const topic = view.topics.byId(topicId)
    const error =
      refuseItem(view, item, topic?.partitions.length) ?? refuseOwner(view, request, item)`,
    replacement: `  const records: GroupRecord[] = []
  const partitions = request.partitions.map((item) => {
    const { topicId, partition, offset, leaderEpoch, metadata, isFromStart } = item
    const topic = view.topics.byId(topicId)
    const error = refuseItem(view, item, topic?.partitions.length)`,
  },
  {
    ...found,
    name: 'a new coordinator serves offsets before it has read the end of its log',
    file: 'src/engine/term/machine-replica.ts',
    find: '      if (this.#end >= upTo) {',
    replacement: `      if (led !== undefined) this.#end = log.endOffset()
      if (this.#end >= upTo) {`,
  },
  {
    ...found,
    name: 'offsets expire while the group has members',
    file: `${group}/offsets.ts`,
    find: 'if (hasMembers(view, groupId)) return decided([], { expiredCount: 0 })',
    replacement: '',
    firstSeed: 1122,
    seedCountMax: 10,
  },
  {
    ...found,
    name: 'a member loses its partitions after a tenth of its session',
    file: desk,
    find: 'classic?.sessionTimeoutMs ?? sessionMsOfGroup',
    replacement: '(classic?.sessionTimeoutMs ?? sessionMsOfGroup) / 10',
  },
  {
    ...found,
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/coordinator/silent-member.test.ts',
    name: 'a member that was silent is removed though it speaks again',
    file: desk,
    find: `why === 'silent' && !this.#sessions`,
    replacement: `why === undefined && !this.#sessions`,
  },
  {
    ...found,
    name: 'nobody waits for the members that a new coordinator finds, so that dead ones keep their partitions',
    file: desk,
    find: 'for (const groupId of loaded.value.ids()) desk.#watch(groupId)',
    replacement: '',
  },
  {
    ...found,
    name: 'the partitions of a member that is gone stay its own',
    file: `${group}/consumer-group.ts`,
    find: 'if (owners.get(key) === memberId) owners = owners.delete(key)',
    replacement: '',
  },
  {
    ...found,
    firstSeed: 29,
    seedCountMax: 5,
    name: 'a member whose answer was lost never hears of its partitions',
    file: `${group}/consumer-heartbeat.ts`,
    find: 'return rebalanceTimeoutMs !== undefined && topicNames !== undefined && owned !== undefined',
    replacement:
      'return rebalanceTimeoutMs === -1 && topicNames !== undefined && owned !== undefined',
  },
  {
    ...found,
    firstSeed: 29,
    seedCountMax: 5,
    name: 'a broker that was the coordinator before never takes its seat again',
    file: 'src/engine/term/machine-replica.ts',
    find: 'if (this.#taken?.term.isOn() === false) this.#leave()',
    replacement: '',
  },
  {
    ...found,
    stagedIn: 'test/unit/engine/mirror/promotion.test.ts',
    name: 'a commit that arrives late takes its group back',
    file: `${group}/offsets.ts`,
    find: 'if (request.onlyForward === true && isBehind(view, request, item)) return { topicId, partition }',
    replacement: '',
  },
  {
    ...found,
    stagedIn: 'test/unit/engine/client/commits.test.ts',
    name: 'the SDK commits what was handed over, done or not',
    file: 'src/engine/client/group/group-partition.ts',
    find: 'return this.unfinished ?? this.reader.position',
    replacement: 'return this.reader.position',
  },
  {
    ...found,
    name: 'records of a lost partition that wait for a handler are begun',
    file: 'src/engine/client/group/run.ts',
    find: 'return reader.isPaused || isGivenUp() ? undefined',
    replacement: 'return reader.isPaused ? undefined',
    stagedIn: 'test/unit/engine/client/group-run.test.ts',
  },
  {
    name: 'a heartbeat counts although a newer one has overtaken it',
    file: 'src/engine/coordinator/sessions.ts',
    find: 'newest === reportNumber',
    replacement: 'true',
    scenario: 'groups',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/client/lost-answers.test.ts',
  },
  {
    name: 'a new coordinator believes a heartbeat that was made for the one before',
    file: 'src/engine/coordinator/sessions.ts',
    find: 'session.isInherited = true',
    replacement: 'session.isInherited = false',
    scenario: 'groups',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/client/lost-answers.test.ts',
  },
  {
    name: 'a member forgets that a commit without an answer may have happened',
    file: 'src/engine/client/group/commits.ts',
    find: 'if (offset >= (partition.unanswered ?? 0)) partition.unanswered = offset',
    replacement: 'if (offset < 0) partition.unanswered = offset',
    scenario: 'groups',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/client/lost-answers.test.ts',
  },
  {
    name: 'a seek back that is refused keeps other partitions from being committed',
    file: 'src/engine/client/group/commits.ts',
    find: 'refused.set(partition, new SluiceError(error.code, error.message))',
    replacement: 'throw new SluiceError(error.code, error.message)',
    scenario: 'groups',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/client/lost-answers.test.ts',
  },
  {
    name: 'a commit counts although a newer one has overtaken it',
    file: 'src/core/coordinator/group/offsets.ts',
    find: 'commitNumber < source.commitNumber',
    replacement: 'commitNumber < 0',
    scenario: 'groups',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/client/lost-answers.test.ts',
  },
  {
    ...found,
    name: 'a program ends while its member waits for an answer of the group',
    stagedIn: 'test/unit/engine/client/membership.test.ts',
    file: 'src/engine/client/group/membership.ts',
    find: 'keepAlive(this.#ports.clock)',
    replacement: 'undefined',
  },
  {
    ...found,
    name: 'a record goes past those that wait for an answer of the group',
    stagedIn: 'test/unit/engine/client/broken-lines.test.ts',
    file: 'src/engine/client/reading.ts',
    find: 'this.#resting !== undefined || ',
    replacement: '',
  },
  {
    ...found,
    name: 'a member that stood still for a session goes on without asking its group',
    stagedIn: 'test/unit/engine/client/broken-lines.test.ts',
    file: 'src/engine/client/reading.ts',
    find: 'await this.#confirmed?.(signal)',
    replacement: '',
  },
  {
    ...found,
    name: 'a transaction commits the records that it has not begun when their partition goes',
    stagedIn: 'test/unit/engine/client/transactional-run.test.ts',
    file: 'src/engine/client/group/transactional-run.ts',
    find: 'partition.takeBack(record.offset)',
    replacement: "if (partition.phase === 'reading') partition.takeBack(record.offset)",
  },
  {
    ...found,
    name: 'an older join counts while the newer one waits for its commit',
    stagedIn: 'test/unit/engine/coordinator/sessions.test.ts',
    file: 'src/engine/coordinator/sessions.ts',
    find: 'this.#joining.get(key) ?? 0, reportNumber)',
    replacement: 'reportNumber)',
  },
  {
    ...found,
    name: 'a member that changes its topics asks for ever for the records of lost partitions',
    stagedIn: 'test/unit/engine/client/broken-lines.test.ts',
    file: 'src/engine/client/group/group-session.ts',
    find: 'this.#arrange() // including those',
    replacement: '// including those',
  },
  {
    ...found,
    name: 'records that rested together begin without a look at how long the one before took',
    stagedIn: 'test/unit/engine/client/broken-lines.test.ts',
    file: 'src/engine/client/group/run.ts',
    find: 'while (reading.isRestDue() && !isGivenUp())',
    replacement: 'if (reading.isRestDue() && !isGivenUp())',
  },
  {
    name: 'a handler that sends its consumer elsewhere in a transaction gets the rest of its batch',
    file: 'src/engine/client/group/transactional-run.ts',
    find: 'if (!owner.isCurrent()) return',
    replacement: '',
    scenario: 'groups',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/client/transactional-run.test.ts',
  },
  {
    name: 'the session of a member that has joined does not get the number of its join',
    file: 'src/engine/coordinator/sessions.ts',
    find: 'session.reportNumber = Math.max(session.reportNumber, this.#joining.get(key) ?? 0)',
    replacement: '{}',
    scenario: 'groups',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/coordinator/sessions.test.ts',
  },
]
