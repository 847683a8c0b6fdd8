/**
 * Moves leaders and coordinators to other nodes in the middle of a sequence, so that the new ones must recover its state.
 * Concurrent sequences share the coordinators, which therefore move only when every sequence is waiting for that.
 */
import { type Message, numberAt, valuesAt } from './message.ts'
import { Session, type Target } from './session.ts'

const timeoutMs = 30_000
const notCoordinator = 16

export class Failovers {
  readonly #target: Target
  #runningCount = 0
  readonly #waiting: ((move: Promise<void>) => void)[] = []
  #move: Promise<void> | undefined

  constructor(target: Target) {
    this.#target = target
  }

  /** Registers a sequence until the result is disposed. */
  async enter(): Promise<Disposable> {
    while (this.#move !== undefined) await Promise.allSettled([this.#move])
    this.#runningCount++
    return {
      [Symbol.dispose]: () => {
        this.#runningCount--
        this.#moveIfAllWait()
      },
    }
  }

  /** Resolves when both coordinators, and the leaders of the session's replicated topics, have moved. */
  async failOver(session: Session): Promise<void> {
    for (const topic of session.topicNames)
      session.defaultNode = (await rotateLeaders(session, topic)) ?? session.defaultNode
    await new Promise<void>((resolve) => {
      this.#waiting.push(resolve)
      this.#moveIfAllWait()
    })
  }

  #moveIfAllWait(): void {
    if (this.#waiting.length === 0 || this.#waiting.length < this.#runningCount) return
    const move = moveCoordinators(this.#target).finally(() => (this.#move = undefined))
    this.#move = move
    for (const resolve of this.#waiting.splice(0)) resolve(move)
  }
}

async function moveCoordinators(target: Target): Promise<void> {
  using session = new Session(target)
  const coordinators = [
    ['groupCoordinator', '__consumer_offsets', 'DescribeGroups', 'groups'],
    ['transactionCoordinator', '__transaction_state', 'DescribeTransactions', 'transactionStates'],
  ] as const
  for (const [role, topic, api, list] of coordinators) {
    const previous = target[role]
    target[role] = (await rotateLeaders(session, topic)) ?? previous
    const isCoordinator = async (node: number): Promise<boolean> => {
      const response = await session.call(
        api,
        { groups: ['any'], transactionalIds: ['any'] },
        { node },
      )
      return ![14, 15, notCoordinator].includes(numberAt(response, `${list}.errorCode`))
    }
    await session.until(
      `a new ${role}`,
      async () => (await isCoordinator(target[role])) && !(await isCoordinator(previous)),
    )
  }
}

/** Makes each partition's next replica its leader. Returns the first partition's, or undefined without a second replica. */
async function rotateLeaders(session: Session, name: string): Promise<number | undefined> {
  const describe = async (): Promise<Message[]> =>
    valuesAt(await session.call('Metadata', { topics: [{ name }] }), 'topics.partitions')
  const partitions = (await describe()).map((partition) => {
    const replicas = valuesAt<number>(partition, 'replicaNodes')
    const next = replicas.indexOf(numberAt(partition, 'leaderId')) + 1
    return {
      partitionIndex: numberAt(partition, 'partitionIndex'),
      replicas: [...replicas.slice(next), ...replicas.slice(0, next)],
    }
  })
  if (partitions[0].replicas.length === 1) return undefined
  const topics = [{ name, partitions }]
  await session.call('AlterPartitionReassignments', { timeoutMs, topics })
  const topicPartitions = [{ topic: name, partitions: partitions.map((one) => one.partitionIndex) }]
  const leader = partitions[0].replicas[0]
  await session.until(`an election in ${name}`, async () => {
    await session.call('ElectLeaders', { electionType: 0, topicPartitions, timeoutMs })
    return (await describe()).every(({ leaderId }) => leaderId === leader)
  })
  await session.awaitTopics([name])
  return leader
}
