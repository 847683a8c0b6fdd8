/** The source that writes the topic of a sink, if there is one, and its current definition of the table. */
import { connectorTopic } from '../../../../cluster/ownership/core/names.ts'
import { type CapturedTable } from '../../core/tables.ts'
import { CaptureReader } from '../capture-reader.ts'
import { type Session } from '../connector.ts'
import { partitionOfEntry } from '../state-topic.ts'
import { TopicReader } from '../topic-reader.ts'

export class TopicSource {
  readonly #session: Pick<Session<unknown>, 'client' | 'signal'>
  readonly #topic: string
  #name: string | undefined
  #table: CapturedTable | undefined
  #captures: CaptureReader | undefined
  #end: number | undefined
  #hasRecords = false

  constructor(session: Pick<Session<unknown>, 'client' | 'signal'>, topic: string) {
    this.#session = session
    this.#topic = topic
  }

  /** Undefined for the topic of another writer. */
  get name(): string | undefined {
    return this.#table === undefined ? undefined : this.#name
  }

  /** It outlasts the table's removal from the source. */
  get table(): CapturedTable | undefined {
    return this.#table
  }

  /** A source stores a definition before the records that need it, so call this after reading those. */
  async refresh(hasRecords: boolean): Promise<void> {
    const { client, signal } = this.#session
    // Until the topic has a record, the sink may have started before its source.
    if (!this.#hasRecords) this.#name ??= await this.#find()
    this.#hasRecords ||= hasRecords
    if (this.#name === undefined) return
    const reader = new TopicReader(client, connectorTopic(this.#name, 'source'), signal)
    const end = (await reader.offsets('latest', 'uncommitted'))[partitionOfEntry('capture')]
    if (end === this.#end) return
    const capture = await (this.#captures ??= new CaptureReader(reader)).read()
    this.#table = capture?.tables.find(({ topic }) => topic === this.#topic) ?? this.#table
    this.#end = end
  }

  async #find(): Promise<string | undefined> {
    const { client, signal } = this.#session
    const [source = '', ...rest] = this.#topic.split('.')
    if (rest.length !== 2) return undefined
    const state = connectorTopic(source, 'source')
    const topics = await client.admin.listTopics({ signal })
    return topics.some(({ name }) => name === state) ? source : undefined
  }
}
