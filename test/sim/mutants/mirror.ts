/** Mutants of mirroring. The mirror scenario must detect a divergence from the source, or a loss after promotion. */
import { type Mutant } from './mutant.ts'

const defaults = { scenario: 'mirror', seedCountMax: 40 } as const

export const mirrorMutants: readonly Mutant[] = [
  {
    ...defaults,
    name: 'a promoted partition keeps the producer state of the source',
    file: 'src/log/partitions/core/producers/producer-state.ts',
    find: 'this.#producers.clear()',
    replacement: 'this.#producers.has(0)',
  },
  {
    ...defaults,
    name: 'a mirror continues although the source has lost the end of its log',
    file: 'src/features/mirrors/core/history.ts',
    find: 'if (matchingEnd < next) {',
    replacement: 'if (matchingEnd < 0) {',
  },
  {
    ...defaults,
    name: "a promotion leaves the source's transactions open",
    file: 'src/log/partitions/appender.ts',
    find: '[...aborts, encodeProducerReset',
    replacement: '[...aborts.slice(0, 0), encodeProducerReset',
  },
  {
    ...defaults,
    name: 'a mirrored batch is appended although its CRC is wrong',
    file: 'src/protocol/core/record/imported-batches.ts',
    find: 'if (problem !== undefined) return',
    replacement: "if (problem !== undefined && problem !== 'wrong CRC') return",
  },
  {
    ...defaults,
    name: 'a promotion ignores the topic configuration from the final source scan',
    file: 'src/features/mirrors/core/controller/final-scan.ts',
    find: 'syncConfigs(draft, topic, scanned)',
    replacement: '[syncConfigs.name].slice(1)',
  },
  {
    ...defaults,
    name: 'a mirrored offset is not rewound with the source',
    file: 'src/features/mirrors/core/group-offsets.ts',
    find: 'local.offset === local.mirroredOffset || ',
    replacement: '',
  },
]
