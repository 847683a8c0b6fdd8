/** Planted bugs of mirrors: their scenario must see a copy that differs from its source, or a loss after a promotion. */
import { type Mutant } from './mutant.ts'

const found = { scenario: 'mirror', seedCountMax: 40 } as const

export const mirrorMutants: readonly Mutant[] = [
  {
    ...found,
    name: 'a promoted partition remembers the producers of the source',
    file: 'src/core/replica/producer-state.ts',
    find: 'this.#producers.clear()',
    replacement: 'this.#producers.has(0)',
  },
  {
    ...found,
    name: 'a copy goes on though the source has lost its tail',
    file: 'src/core/mirror/history.ts',
    find: 'if (agreedTo < next) {',
    replacement: 'if (agreedTo < 0) {',
  },
  {
    ...found,
    name: 'a promotion leaves the transactions of the source open',
    file: 'src/engine/partitions/appender.ts',
    find: '[...aborts, encodeProducerReset',
    replacement: '[...aborts.slice(0, 0), encodeProducerReset',
  },
  {
    ...found,
    name: 'a copied batch is appended without a look at its CRC',
    file: 'src/core/record/copied-batches.ts',
    find: 'if (unsound !== undefined) return',
    replacement: "if (unsound !== undefined && unsound !== 'wrong CRC') return",
  },
  {
    ...found,
    name: 'a promotion ignores the settings of its final survey',
    file: 'src/core/controller/mirrors/final-survey.ts',
    find: 'syncConfigs(draft, topic, surveyed)',
    replacement: '[syncConfigs.name].slice(1)',
  },
  {
    ...found,
    name: 'a mirrored offset is not rewound with the source',
    file: 'src/core/coordinator/group/mirror-offsets.ts',
    find: 'local.offset === local.mirroredOffset || ',
    replacement: '',
  },
  {
    ...found,
    name: 'a coordinator accepts a late commit of a mirror',
    file: 'src/engine/coordinator/group-desk.ts',
    find: 'mirror !== undefined && mirror.fence !==',
    replacement: "mirror !== undefined && mirror.fence === '' && mirror.fence !==",
    stagedIn: 'test/unit/engine/mirror/group-offsets.test.ts',
  },
]
