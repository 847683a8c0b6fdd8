/** Mutants of consumer groups. Membership changes must never lose a record or give a partition two owners. */
import { type Mutant } from './mutant.ts'

const group = 'src/log/coordinators/core/group'
const shardService = 'src/log/coordinators/group-shard-service.ts'
const memberTracker = 'src/log/coordinators/member-tracker.ts'
const defaults = { scenario: 'groups', seedCountMax: 40 } as const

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
    file: 'src/cluster/controller/core/topics/delete-and-grow.ts',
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
    name: 'a new coordinator serves offsets before it has replayed its entire log',
    file: 'src/log/state-machine/state-machine-replica.ts',
    find: '      if (this.#end >= upTo) {',
    replacement: `      if (leaderLog !== undefined) this.#end = log.endOffset()
      if (this.#end >= upTo) {`,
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
]
