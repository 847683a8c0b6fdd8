/** The simulator's scenarios by name, for `npm run sim` and CI. Each scenario is loaded on demand. */
import { type RunSeed } from './run-seeds.ts'

export const scenarios = {
  raft: async () => (await import('./raft/run-raft-seed.ts')).runRaftSeed,
  storage: async () => (await import('./storage/run-storage-seed.ts')).runStorageSeed,
  cluster: async () => (await import('./cluster/run-cluster-seed.ts')).runClusterSeed,
  addresses: async () => (await import('./network/run-addresses-seed.ts')).runAddressesSeed,
  degraded: async () => (await import('./degraded/run-degraded-seed.ts')).runDegradedSeed,
  demotions: async () => (await import('./degraded/run-demotions-seed.ts')).runDemotionsSeed,
  pairs: async () => (await import('./pairs/run-pairs-seed.ts')).runPairsSeed,
  counters: async () => (await import('./counters/run-counters-seed.ts')).runCountersSeed,
  groups: async () => (await import('./groups/run-groups-seed.ts')).runGroupsSeed,
  queues: async () => (await import('./queues/run-queues-seed.ts')).runQueuesSeed,
  limits: async () => (await import('./queues/run-limits-seed.ts')).runLimitsSeed,
  jobs: async () => (await import('./queues/run-jobs-seed.ts')).runJobsSeed,
  retries: async () => (await import('./queues/run-retries-seed.ts')).runRetriesSeed,
  transactions: async () =>
    (await import('./transactions/run-transactions-seed.ts')).runTransactionsSeed,
  tiered: async () => (await import('./tiered/run-tiered-seed.ts')).runTieredSeed,
  backup: async () => (await import('./backup/run-backup-seed.ts')).runBackupSeed,
  tables: async () => (await import('./tables/run-tables-seed.ts')).runTablesSeed,
  mirror: async () => (await import('./mirror/run-mirror-seed.ts')).runMirrorSeed,
  streams: async () => (await import('./streams/run-streams-seed.ts')).runStreamsSeed,
  later: async () => (await import('./scheduled/run-scheduled-seed.ts')).runScheduledSeed,
  recovery: async () => (await import('./recovery/run-recovery-seed.ts')).runRecoverySeed,
  year: async () => (await import('./year/run-year-seed.ts')).runYearSeed,
  'ordinary-year': async () =>
    (await import('./ordinary-year/run-ordinary-year-seed.ts')).runOrdinaryYearSeed,
} as const satisfies Record<string, () => Promise<RunSeed>>

export type Scenario = keyof typeof scenarios

/** Scenario names, in run order. */
export const scenarioNames = Object.keys(scenarios) as readonly Scenario[]
