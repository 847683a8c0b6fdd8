/** Reports the fetches and acknowledgements of a queue worker to the tracer, if there is one. */
import { type ItemError } from '../../../../protocol/core/api/error-code.ts'
import { type Operation, type Span, type Tracer } from '../../../../ports/tracer.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { traceReceive } from '../../../../client/consumer/fetch-collector.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { type Job } from './job.ts'

interface Source {
  readonly topic: { readonly name: string }
  readonly partition: number
}

export class ShareTracing {
  readonly #cluster: ClusterView
  readonly #group: string

  constructor(cluster: ClusterView, group: string) {
    this.#cluster = cluster
    this.#group = group
  }

  received<K, V>(source: Source, jobs: readonly Job<K, V>[]): void {
    const tracer = this.#tracer()
    if (tracer === undefined || jobs.length === 0) return
    const records = jobs.map(({ record }) => record)
    traceReceive(tracer, this.#targetOf(source), records)
  }

  receiveFailed(source: Source, error: ItemError): void {
    complete(this.#tracer()?.start({ name: 'receive', ...this.#targetOf(source) }), error)
  }

  /** Starts the span of a request that settles records. One that only renews locks gets none. */
  acknowledging(source: Source, acks: readonly { readonly type: string }[]): Span | undefined {
    const tracer = this.#tracer()
    if (tracer === undefined || acks.every(({ type }) => type === 'renew' || type === 'start'))
      return undefined
    return tracer.start({ name: 'acknowledge', ...this.#targetOf(source) })
  }

  #tracer(): Tracer | undefined {
    return this.#cluster.ports.diagnostics?.tracer()
  }

  #targetOf({ topic, partition }: Source): Pick<Operation, 'topic' | 'partition' | 'group'> {
    return { topic: topic.name, partition, group: this.#group }
  }
}

/** Completes the span of a request with the partition's result. */
export function complete(span: Span | undefined, error: ItemError | undefined): void {
  if (error === undefined) span?.end()
  else span?.fail(new SluiceError(error.code, error.message))
}
