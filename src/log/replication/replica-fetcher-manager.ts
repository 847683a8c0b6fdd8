/**
 * Assigns each followed partition to a fetcher for its leader, like Kafka's ReplicaFetcherManager. A fetcher sends its
 * next request only after writing the previous response, so slow partitions delay the others. Each leader therefore has
 * three fetchers: one for replicas that are catching up, whose responses are large, one for caught-up logs that fsync
 * before each acknowledgement, and one for all other logs.
 */
import { type NodeId } from '../../base/id.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { offAbort, onAbort } from '../../runtime/on-abort.ts'
import { ReplicaFetcher, type FetcherId, type ReplicaFetcherDeps } from './replica-fetcher.ts'
import { type Channel } from '../../ports/transport.ts'

/** The fetchers for one leader. */
type LeaderFetchers = { readonly [K in FetcherId['kind']]: ReplicaFetcher }

export class ReplicaFetcherManager {
  readonly #deps: ReplicaFetcherDeps
  readonly #fetchers = new Map<NodeId, LeaderFetchers>()
  /** Ends the fetchers of each leader. */
  readonly #stops = new Map<NodeId, () => void>()
  /** Above the session epochs of all ended fetchers, because their leader may register again and still have its sessions. */
  #firstSessionEpoch = 0

  constructor(deps: ReplicaFetcherDeps) {
    this.#deps = deps
  }

  /** Starts, moves or stops fetching a partition to match its current role and leader. */
  assign(hosted: HostedPartition): void {
    const following = hosted.state.following()
    for (const [leaderId, fetchers] of this.#fetchers) {
      if (leaderId !== following?.leaderId) removeFromAll(fetchers, hosted)
    }
    if (following === undefined || hosted.isDropped()) return
    if (hosted.log.directory().hang.isHung()) {
      this.#replaceFetchersOf(hosted, following.leaderId)
      return
    }
    const fetchers = this.#fetchersFor(following.leaderId)
    if (fetchers['catching-up'].has(hosted)) fetchers['catching-up'].add(hosted)
    else assignByFlushMode(fetchers, hosted)
  }

  /**
   * Sends the leader a new position immediately, after the log changed outside its fetcher or became writable again.
   */
  refresh(hosted: HostedPartition): void {
    this.assign(hosted)
    for (const fetchers of this.#fetchers.values())
      for (const fetcher of Object.values(fetchers)) fetcher.refresh(hosted)
  }

  /** Stops fetching a partition that is no longer hosted here. */
  remove(hosted: HostedPartition): void {
    for (const fetchers of this.#fetchers.values()) removeFromAll(fetchers, hosted)
  }

  /** The connections on which this broker replicates from a leader. */
  channelsTo(id: NodeId): readonly Channel[] {
    return Object.values(this.#fetchers.get(id) ?? {}).flatMap(
      (fetcher) => fetcher.activeChannel() ?? [],
    )
  }

  /** Reconnects to a broker whose registration or endpoint changed. */
  brokerChanged(id: NodeId): void {
    for (const fetcher of Object.values(this.#fetchers.get(id) ?? {})) fetcher.brokerChanged()
  }

  /** Ends the fetchers of a broker that has been unregistered. No partition may follow it any more. */
  forgetLeader(id: NodeId): void {
    for (const { sessionEpoch } of Object.values(this.#fetchers.get(id) ?? {}))
      this.#firstSessionEpoch = Math.max(this.#firstSessionEpoch, sessionEpoch + 1)
    this.#stops.get(id)?.()
    this.#stops.delete(id)
    this.#fetchers.delete(id)
  }

  /**
   * Stops fetching into a directory that hangs. A fetcher may be waiting for a write to it, so new fetchers take over the
   * leader's other partitions.
   */
  #replaceFetchersOf(hung: HostedPartition, leaderId: NodeId): void {
    const fetchers = this.#fetchers.get(leaderId)
    if (fetchers === undefined || !Object.values(fetchers).some((one) => one.has(hung))) return
    const all = Object.values(fetchers).flatMap((fetcher) => fetcher.all())
    for (const hosted of all) removeFromAll(fetchers, hosted)
    this.forgetLeader(leaderId)
    for (const hosted of all) this.assign(hosted)
  }

  #fetchersFor(leaderId: NodeId): LeaderFetchers {
    const known = this.#fetchers.get(leaderId)
    if (known !== undefined) return known
    const fallBehind = (hosted: HostedPartition): void => {
      removeFromAll(fetchers, hosted)
      fetchers['catching-up'].add(hosted)
    }
    const catchUp = (hosted: HostedPartition): void => {
      fetchers['catching-up'].remove(hosted)
      assignByFlushMode(fetchers, hosted)
    }
    const fetcherOf = (kind: FetcherId['kind'], switchFetcher: typeof catchUp): ReplicaFetcher =>
      new ReplicaFetcher(this.#deps, { leaderId, kind }, switchFetcher, this.#firstSessionEpoch)
    const fetchers: LeaderFetchers = {
      synced: fetcherOf('synced', fallBehind),
      written: fetcherOf('written', fallBehind),
      'catching-up': fetcherOf('catching-up', catchUp),
    }
    this.#fetchers.set(leaderId, fetchers)
    this.#stops.set(leaderId, this.#start(fetchers))
    return fetchers
  }

  /** Runs the fetchers until the broker closes or the returned function is called. */
  #start(fetchers: LeaderFetchers): () => void {
    const { background } = this.#deps
    const running = new AbortController()
    const stop = (): void => {
      offAbort(background.signal, stop)
      running.abort()
    }
    onAbort(background.signal, stop)
    for (const fetcher of Object.values(fetchers))
      background.spawn('replica-stream', async () => fetcher.run(running.signal))
    return stop
  }
}

/** Assigns a caught-up partition to the fetcher for its flush mode, which may have changed. */
function assignByFlushMode({ synced, written }: LeaderFetchers, hosted: HostedPartition): void {
  const [fetcher, other] = hosted.config().flush === 'ack' ? [synced, written] : [written, synced]
  other.remove(hosted)
  fetcher.add(hosted)
}

function removeFromAll(fetchers: LeaderFetchers, hosted: HostedPartition): void {
  for (const fetcher of Object.values(fetchers)) fetcher.remove(hosted)
}
