/**
 * The operator jobs of a simulated cluster: admin operations that run concurrently with the workload and the faults.
 * The cluster scenarios share them, and each seed's configuration decides which ones run.
 */
import { type Random } from '../../base/random.ts'
import { type ClusterClient } from '../../engine/client/client.ts'
import { type SimCluster } from '../sim-cluster.ts'
import { type ClusterShape } from './cluster-shape.ts'
import { coordinatorGrowth } from './coordinator-growth.ts'
import { LogMoves } from './log-moves.ts'
import { Reassignments } from './reassignments.ts'
import { type Onlooker, type SideJob, SideWork } from './side-work.ts'
import { TopicChurn } from './topic-churn.ts'
import { VoterChanges } from './voter-changes.ts'
import { type WorkTopic } from './workload.ts'

export interface OperatedCluster extends Onlooker {
  readonly cluster: SimCluster
  readonly shape: ClusterShape
  /** Topics whose replicas are moved between log directories. */
  readonly movable: readonly WorkTopic[]
}

/** Returns a runner for each operator job that is enabled in this seed. */
export function operatorWorks(
  { cluster, shape, image, movable, count }: OperatedCluster,
  client: ClusterClient,
): readonly SideWork[] {
  const works: SideWork[] = []
  const add = (name: string, pauseMsMax: number, jobOf: (random: Random) => SideJob): void => {
    const random = cluster.scheduler.random.fork(name)
    works.push(new SideWork(jobOf(random), { random, pauseMsMax }))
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
    const changed = (): void => {
      count('voter changes')
    }
    const options = { clock: cluster.clock, controllers, changed }
    add('voters', 1500, (random) => new VoterChanges(client, random, options))
  }
  if (shape.hasGrowth)
    add('growth', 3000, (random) => coordinatorGrowth(client, random, { image, count }))
  return works
}
