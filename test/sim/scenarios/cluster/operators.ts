/**
 * The operator jobs of a simulated cluster: admin operations that run concurrently with the workload and the faults.
 * The cluster scenarios share them, and each seed's configuration decides which ones run.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { type ClusterShape } from '../../../../src/testkit/sim/cluster-shape.ts'
import { coordinatorGrowth } from './coordinator-growth.ts'
import { LogMoves } from './log-moves.ts'
import { Reassignments } from './reassignments.ts'
import { type SeedObserver, type BackgroundJob, JobRunner } from './job-runner.ts'
import { TopicChurn } from './topic-churn.ts'
import { VoterChanges } from './voter-changes.ts'
import { type WorkloadTopic } from './workload.ts'

export interface OperatedCluster extends SeedObserver {
  readonly cluster: SimCluster
  readonly shape: ClusterShape
  /** Topics whose replicas are moved between log directories. */
  readonly movable: readonly WorkloadTopic[]
}

/** Returns a runner for each operator job that is enabled in this seed. */
export function operatorJobs(
  { cluster, shape, image, movable, count }: OperatedCluster,
  client: PortableClient,
): readonly JobRunner[] {
  const runners: JobRunner[] = []
  const add = (
    name: string,
    pauseMsMax: number,
    jobOf: (random: Random) => BackgroundJob,
  ): void => {
    const random = cluster.scheduler.random.fork(name)
    runners.push(new JobRunner(jobOf(random), { random, pauseMsMax }))
  }
  const { nodes, replicationFactor, directories } = shape
  if (shape.hasTopicChurn)
    add('churn', 600, (random) => new TopicChurn(client, random, replicationFactor))
  if (directories.length > 1)
    add('moves', 1000, (random) => new LogMoves(client, random, { shape, topics: movable }))
  if (shape.hasReassignments)
    add('reassignments', 800, (random) => new Reassignments(client, random, { image, count }))
  if (shape.hasVoterChanges) {
    const controllers = nodes
      .filter(({ roles }) => roles.includes('controller'))
      .map(({ id }) => id)
    const onChange = (): void => {
      count('voter changes')
    }
    const options = { clock: cluster.clock, controllers, onChange }
    add('voters', 1500, (random) => new VoterChanges(client, random, options))
  }
  if (shape.hasCoordinatorGrowth)
    add('growth', 3000, (random) => coordinatorGrowth(client, random, { image, count }))
  return runners
}
