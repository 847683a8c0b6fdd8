/**
 * One transactional producer, with the protocol before or after KIP-890, and readers of its records and offsets. The
 * state settles after each write, because Kafka writes transaction markers after it has responded.
 */
import { isSuccess, type Message, numberAt, valuesAt } from '../message.ts'
import { type Action, type Script } from '../sequence.ts'
import { type SendOptions, type Session } from '../session.ts'
import { fetchOffsets, noMember } from './group-requests.ts'
import { fetchRequest, listOffsets, produceRequest } from './records.ts'

class Producer {
  readonly transactionalId: string
  readonly topic: string
  readonly groupId: string
  /** Whether it adds partitions implicitly and gets a new epoch for each transaction (KIP-890). */
  isImplicit = false
  #id = -1
  #epoch = -1
  #sequences = [0, 0]
  readonly #s: Session

  constructor(s: Session) {
    this.#s = s
    this.transactionalId = s.name('t')
    this.topic = s.name('a')
    this.groupId = s.name('g')
  }

  async init(options: SendOptions = {}): Promise<void> {
    const s = this.#s
    const known =
      s.chance(0.5) && !s.hasValidWrites
        ? this.#identity()
        : { transactionalId: this.transactionalId }
    const request = { ...known, transactionTimeoutMs: 600_000 }
    this.#learn(
      await s.send('InitProducerId', request, { ...s.to('transactionCoordinator'), ...options }),
    )
    await this.#awaitMarkers()
  }

  async produce(): Promise<void> {
    const s = this.#s
    const index = s.int(2)
    if (!this.isImplicit && (s.chance(0.85) || s.hasValidWrites)) {
      const request = {
        v3AndBelowTransactionalId: this.transactionalId,
        v3AndBelowProducerId: this.#id,
        v3AndBelowProducerEpoch: this.#epoch,
        v3AndBelowTopics: [{ name: this.topic, partitions: [index] }],
      }
      await s.send('AddPartitionsToTxn', request, s.to('transactionCoordinator'))
    }
    const input = this.#epoch > 0 && s.chance(0.06) && !s.hasValidWrites ? 'epoch-stale' : undefined
    const producer = {
      id: this.#id,
      epoch: this.#epoch - Number(input !== undefined),
      baseSequence: this.#sequences.at(index) ?? 0,
    }
    const request = produceRequest(s, this.topic, index, {
      recordCount: 2,
      producer,
      transactionalId: this.transactionalId,
    })
    const response = await s.send('Produce', request, {
      ...this.#versions(12),
      input,
      isExact: s.chance(0.6),
    })
    if (numberAt(response, 'responses.partitionResponses.baseOffset') >= 0)
      this.#sequences[index] = producer.baseSequence + 2
  }

  async commitOffset(): Promise<void> {
    const s = this.#s
    const request = { ...this.#identity(), groupId: this.groupId }
    if (!this.isImplicit && s.chance(0.85))
      await s.send('AddOffsetsToTxn', request, s.to('transactionCoordinator'))
    const partitions = [
      { partitionIndex: s.int(2), committedOffset: s.int(100), committedMetadata: '' },
    ]
    const commit = {
      ...request,
      generationId: -1,
      memberId: '',
      topics: [{ name: this.topic, partitions }],
    }
    await s.send('TxnOffsetCommit', commit, { ...s.to('groupCoordinator'), ...this.#versions(5) })
  }

  async end(): Promise<void> {
    const s = this.#s
    if (s.hasValidWrites) await this.produce()
    const request = { ...this.#identity(), committed: s.chance(0.6) }
    const response = await s.send('EndTxn', request, {
      ...s.to('transactionCoordinator'),
      ...this.#versions(5),
    })
    if (this.isImplicit) this.#learn(response)
    const hasEnded = (await this.#awaitMarkers()) !== 'Empty' && isSuccess(response)
    if (!hasEnded || !s.chance(0.2) || s.hasValidWrites) return
    const options = {
      node: s.target.transactionCoordinator,
      ...this.#versions(5),
      input: 'repeated',
    }
    await s.send('EndTxn', { ...request, committed: s.chance(0.5) }, options)
    await this.#awaitMarkers()
  }

  /** Aborts as an administrator does for a hanging transaction. */
  async writeMarker(): Promise<unknown> {
    const topics = [{ name: this.topic, partitionIndexes: [this.#s.int(2)] }]
    return this.#s.send('WriteTxnMarkers', {
      markers: [{ ...this.#identity(), transactionResult: false, topics, coordinatorEpoch: 0 }],
    })
  }

  #versions(implicitFrom: number): SendOptions {
    return this.isImplicit ? { minVersion: implicitFrom } : { maxVersion: implicitFrom - 1 }
  }

  #identity(): Message {
    return {
      transactionalId: this.transactionalId,
      producerId: this.#id,
      producerEpoch: this.#epoch,
    }
  }

  #learn(response: Message): void {
    if (!isSuccess(response)) return
    this.#id = numberAt(response, 'producerId')
    this.#epoch = numberAt(response, 'producerEpoch')
    this.#sequences = [0, 0]
  }

  /** Returns the transaction's final state. */
  async #awaitMarkers(): Promise<string> {
    const s = this.#s
    let state = ''
    await s.until('transaction markers', async () => {
      const response = await s.call(
        'DescribeTransactions',
        { transactionalIds: [this.transactionalId] },
        { node: s.target.transactionCoordinator },
      )
      state = valuesAt<string>(response, 'transactionStates.transactionState').at(0) ?? ''
      return !state.startsWith('Prepare')
    })
    return state
  }
}

export function transactionsScript(s: Session): Script {
  const producer = new Producer(s)
  const produce = async (): Promise<void> => producer.produce()
  const end = async (): Promise<void> => producer.end()
  return {
    async setup() {
      producer.isImplicit = s.chance(0.5)
      await s.createTopics([producer.topic], 2, Math.min(2, s.target.ports.length))
      await producer.init({ node: s.target.transactionCoordinator, input: 'valid' })
    },
    actions: [
      produce,
      produce,
      produce,
      end,
      end,
      async () => producer.commitOffset(),
      async () => (s.chance(0.8) || s.hasValidWrites ? producer.init() : producer.writeMarker()),
      ...reads(s, producer),
    ],
  }
}

function reads(s: Session, { transactionalId, topic, groupId }: Producer): Action[] {
  const list = async (): Promise<unknown> => {
    const stateFilters = s.pick([[], ['Ongoing'], ['Empty', 'CompleteCommit', 'CompleteAbort']])
    const transactionalIdPattern = s.pick([null, `${transactionalId}.*`])
    return s.send(
      'ListTransactions',
      { stateFilters, transactionalIdPattern },
      { ...s.to('transactionCoordinator'), isExact: s.chance(0.5) },
    )
  }
  return [
    async () =>
      s.send('Fetch', fetchRequest(s, topic, [{ partition: s.int(2), fetchOffset: 0 }]), {
        isExact: true,
      }),
    async () => listOffsets(s, topic, { partitionIndex: s.int(2) }, { isExact: true }),
    async () => fetchOffsets(s, groupId, topic, noMember),
    async () =>
      s.send(
        'DescribeTransactions',
        { transactionalIds: [transactionalId] },
        s.to('transactionCoordinator'),
      ),
    async () =>
      s.send('DescribeProducers', { topics: [{ name: topic, partitionIndexes: [0, 1] }] }),
    list,
  ]
}
