/**
 * Assigns each followed partition to a fetcher for its leader, like Kafka's ReplicaFetcherManager. A fetcher sends its
 * next request only after writing the previous response, so slow partitions delay the others. Each leader therefore has
 * three fetchers: one for replicas that are catching up, whose responses are large, one for caught-up logs that fsync
 * before each acknowledgement, and one for all other logs.
 */
import { type NodeId } from '../../base/id.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { ReplicaStream, type ReplicaStreamName, type ReplicaFetcherDeps } from './replica-stream.ts'

/** The fetchers for one leader. */
type Link = { readonly [K in ReplicaStreamName['kind']]: ReplicaStream }

export class ReplicaLinks {
  readonly #deps: ReplicaFetcherDeps
  readonly #links = new Map<NodeId, Link>()

  constructor(deps: ReplicaFetcherDeps) {
    this.#deps = deps
  }

  /** Starts, moves or stops fetching a partition to match its current role and leader. */
  assign(hosted: HostedPartition): void {
    const following = hosted.state.following()
    for (const [leaderId, link] of this.#links) {
      if (leaderId !== following?.leaderId) leave(link, hosted)
    }
    if (following === undefined || hosted.isDropped()) return
    const link = this.#linkTo(following.leaderId)
    if (link['catching-up'].has(hosted)) link['catching-up'].add(hosted)
    else keepUp(link, hosted)
  }

  /**
   * Sends the leader a new position immediately, after the log changed outside its fetcher or became writable again.
   */
  refresh(hosted: HostedPartition): void {
    this.assign(hosted)
    for (const link of this.#links.values())
      for (const stream of Object.values(link)) stream.refresh(hosted)
  }

  /** Stops fetching a partition that is no longer hosted here. */
  remove(hosted: HostedPartition): void {
    for (const link of this.#links.values()) leave(link, hosted)
  }

  /** Reconnects to a broker whose registration or endpoint changed. */
  leaderMoved(id: NodeId): void {
    for (const stream of Object.values(this.#links.get(id) ?? {})) stream.leaderMoved()
  }

  #linkTo(leaderId: NodeId): Link {
    const known = this.#links.get(leaderId)
    if (known !== undefined) return known
    const fallBehind = (hosted: HostedPartition): void => {
      leave(link, hosted)
      link['catching-up'].add(hosted)
    }
    const link: Link = {
      synced: new ReplicaStream(this.#deps, { leaderId, kind: 'synced' }, fallBehind),
      written: new ReplicaStream(this.#deps, { leaderId, kind: 'written' }, fallBehind),
      'catching-up': new ReplicaStream(this.#deps, { leaderId, kind: 'catching-up' }, (hosted) => {
        link['catching-up'].remove(hosted)
        keepUp(link, hosted)
      }),
    }
    this.#links.set(leaderId, link)
    for (const stream of Object.values(link))
      this.#deps.background.spawn('replica-stream', async (signal) => stream.run(signal))
    return link
  }
}

/** Assigns a caught-up partition to the fetcher for its flush mode, which may have changed. */
function keepUp({ synced, written }: Link, hosted: HostedPartition): void {
  const [stream, other] = hosted.config().flush === 'ack' ? [synced, written] : [written, synced]
  other.remove(hosted)
  stream.add(hosted)
}

function leave(link: Link, hosted: HostedPartition): void {
  for (const stream of Object.values(link)) stream.remove(hosted)
}
