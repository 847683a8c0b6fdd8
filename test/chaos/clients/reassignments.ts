/** Reassigns partitions of the work topic to other brokers during a chaos run, as an operator would. */
import { type Random } from '../../../src/base/random.ts'
import { type Client } from '../../../src/app/sdk/client.ts'
import { describeRoles, workTopic } from '../roles.ts'
import { type Until } from '../until.ts'

const replicaCount = 3
const startMsMax = 60_000
const timeoutMs = 5000

/** A reassignment in progress. */
export interface Reassignment {
  readonly partition: number
  readonly replicas: readonly number[]
}

/** Reassigns a random partition to random brokers. Returns undefined if every broker already hosts every partition. */
export async function startReassignment(
  { admin }: Client,
  until: Until,
  options: {
    readonly brokers: readonly number[]
    readonly partitionCount: number
    readonly random: Random
  },
): Promise<Reassignment | undefined> {
  const { brokers, partitionCount, random } = options
  if (brokers.length <= replicaCount) return undefined
  const partition = random.below(partitionCount)
  const drawn = brokers.map((id) => ({ id, key: random.next() }))
  const replicas = drawn
    .toSorted((left, right) => left.key - right.key)
    .slice(0, replicaCount)
    .map(({ id }) => id)
  return until(`the reassignment of partition ${partition} starts`, startMsMax, async () => {
    const request = { topic: workTopic, partition, replicas }
    const [result] = await admin.reassignments.start([request], { timeoutMs })
    return result?.error === undefined ? { partition, replicas } : undefined
  })
}

/** Waits until the partition's replicas are exactly the target replicas. */
export async function awaitReassignment(
  client: Client,
  until: Until,
  { partition, replicas, limitMs }: Reassignment & { readonly limitMs: number },
): Promise<string> {
  const replicaList = replicas.join(', ')
  return until(`partition ${partition} is reassigned to ${replicaList}`, limitMs, async () => {
    const now = (await describeRoles(client, until)).partitions[partition]?.replicas
    return now?.join(', ') === replicaList
      ? `partition ${partition} reassigned to ${replicaList}`
      : undefined
  })
}
