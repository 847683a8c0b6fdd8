/** The `sluice/testkit` entry point: an in-process cluster for tests, and records for testing handlers. */

export { type TestClusterOptions } from './cluster-plan.ts'
export { recordOf, type RecordToRead } from './record-of.ts'
export type * from '../features/testkit.ts'
export { TestCluster } from './test-cluster.ts'
