/**
 * Tracks inbound quorum requests and voter changes until they get a response. A response is released only after the
 * state that it depends on is persisted. Fetch responses get their batches here, provided that this node is still the
 * leader.
 */
import { assert } from '../../base/assert.ts'
import { type Epoch } from '../../base/id.ts'
import { type Apis } from '../../protocol/core/api/apis.ts'
import { reject, type Outcome } from '../../protocol/core/api/error-code.ts'
import { type ChangeVotersResponse } from '../../protocol/core/api/quorum.ts'
import { type RaftRequest, type VoterChange } from './core/event.ts'
import {
  type VoterChangeResponse,
  type OutboundResponse,
  type SnapshotChunkQuery,
} from './core/ready.ts'
import { type LogQuery, type LogRead } from '../../log/storage/log-query.ts'
import { type ClusterClock } from '../clock/cluster-clock.ts'
import { type SnapshotChunk } from './snapshot-files.ts'

/** The APIs that quorum nodes call on each other. */
type PeerApi = RaftRequest['api']

export type PeerHandlers = {
  readonly [A in PeerApi]: (request: Apis[A]['request']) => Promise<Outcome<Apis[A]['response']>>
}

type ChangeHandlers = {
  readonly [A in VoterChange['api']]: (
    request: Apis[A]['request'],
  ) => Promise<Outcome<ChangeVotersResponse>>
}

type ResponseTo<A extends PeerApi> = Extract<OutboundResponse, { readonly api: A }>

export interface IncomingDeps {
  readonly clocks: ClusterClock
  readonly step: (requestId: number, request: RaftRequest) => void
  readonly change: (requestId: number, change: VoterChange) => void
  readonly leads: (epoch: Epoch) => boolean
  /** Resolves to undefined if storage has failed. */
  readonly read: (query: LogQuery) => Promise<LogRead | undefined>
  /** Resolves to undefined if the snapshot is deleted or corrupt. */
  readonly readSnapshot: (chunk: SnapshotChunkQuery) => Promise<SnapshotChunk | undefined>
}

const waitingCountMax = 10_000

export class IncomingRequests {
  readonly #deps: IncomingDeps
  readonly #waiting = new Map<number, (response: OutboundResponse | undefined) => void>()
  readonly #changes = new Map<number, (outcome: Outcome<ChangeVotersResponse>) => void>()
  #nextRequest = 1
  #isClosed = false

  constructor(deps: IncomingDeps) {
    this.#deps = deps
  }

  handlers(): PeerHandlers & ChangeHandlers {
    return {
      'add-voter': async (request) => this.#change({ api: 'add-voter', ...request }),
      'remove-voter': async (request) => this.#change({ api: 'remove-voter', ...request }),
      vote: async (request) =>
        this.#handle(
          'vote',
          { api: 'vote', ...request },
          ({ api: _api, requestId: _requestId, ...response }) => response,
        ),
      'begin-quorum-epoch': async (request) => {
        const requested = { api: 'begin-quorum-epoch', ...request } as const
        return this.#handle('begin-quorum-epoch', requested, acknowledgement)
      },
      'end-quorum-epoch': async (request) => {
        const requested = { api: 'end-quorum-epoch', ...request } as const
        return this.#handle('end-quorum-epoch', requested, acknowledgement)
      },
      'quorum-fetch': async (request) => {
        const requested = { api: 'quorum-fetch', ...request } as const
        return this.#deps.clocks.serve(request, async () =>
          this.#handle('quorum-fetch', requested, async (response) => this.#withRecords(response)),
        )
      },
      'fetch-snapshot': async (request) => {
        const requested = { api: 'fetch-snapshot', ...request } as const
        return this.#handle('fetch-snapshot', requested, async (response) =>
          this.#withChunk(response),
        )
      },
    }
  }

  /** Releases the state machine's response to a peer. */
  respond(response: OutboundResponse): void {
    this.#waiting.get(response.requestId)?.(response)
  }

  /** Releases the state machine's response to an operator. */
  respondToChange({ requestId, outcome }: VoterChangeResponse): void {
    this.#changes.get(requestId)?.(outcome)
  }

  /**
   * Fails all pending requests, because the write that their responses depend on has failed. Peers get NOT_READY.
   * Operators get UNKNOWN_OUTCOME, because their change may already be in other logs.
   */
  abandon(): void {
    for (const resolve of this.#waiting.values()) resolve(undefined)
    const message =
      'The quorum leader stopped before the change was committed. To check whether it was applied, run: sluice quorum status'
    for (const resolve of this.#changes.values()) resolve(reject('UNKNOWN_OUTCOME', message))
  }

  /** Fails all pending and future requests. */
  close(): void {
    this.#isClosed = true
    this.abandon()
  }

  async #handle<A extends PeerApi, R>(
    api: A,
    request: RaftRequest,
    finish: (response: ResponseTo<A>) => R | Promise<R>,
  ): Promise<Outcome<R>> {
    const notReady = reject('NOT_READY', 'This quorum node is stopping.')
    if (this.#isClosed) return notReady
    if (this.#waiting.size >= waitingCountMax) {
      return reject('THROTTLED', 'Too many requests are pending on this quorum node.')
    }
    const requestId = this.#nextRequest++
    const responded = new Promise<OutboundResponse | undefined>((resolve) => {
      this.#waiting.set(requestId, resolve)
    })
    this.#deps.step(requestId, request)
    const response = await responded
    this.#waiting.delete(requestId)
    if (response === undefined) return notReady
    assert(isOf(response, api), `a ${response.api} response to a ${api} request`)
    return { ok: true, value: await finish(response) }
  }

  async #change(change: VoterChange): Promise<Outcome<ChangeVotersResponse>> {
    if (this.#isClosed) return reject('NOT_READY', 'This quorum node is stopping.')
    const requestId = this.#nextRequest++
    const responded = new Promise<Outcome<ChangeVotersResponse>>((resolve) => {
      this.#changes.set(requestId, resolve)
    })
    this.#deps.change(requestId, change)
    const outcome = await responded
    this.#changes.delete(requestId)
    return outcome
  }

  /** Sends no records if this node has lost leadership in the meantime, because its log may have changed. */
  async #withRecords(
    response: ResponseTo<'quorum-fetch'>,
  ): Promise<Apis['quorum-fetch']['response']> {
    const { read, error, leader, highWatermark, logStartOffset, diverging, snapshot } = response
    const { generations, unconfirmedElections } = response
    const offsets = {
      highWatermark,
      logStartOffset,
      ...(generations && { generations }),
      ...(unconfirmedElections && { unconfirmedElections }),
    }
    if (read === undefined) {
      const found = { ...(error !== undefined && { error }), ...(diverging && { diverging }) }
      return { ...found, ...(snapshot && { snapshot }), leader, ...offsets, records: [] }
    }
    const { epoch } = leader
    const found = this.#deps.leads(epoch) ? await this.#deps.read(read) : undefined
    if (found !== undefined && this.#deps.leads(epoch)) {
      return { leader, ...offsets, records: found.slices }
    }
    return { error: 'NOT_LEADER_OR_FOLLOWER', leader: { epoch }, ...offsets, records: [] }
  }

  async #withChunk({
    read,
    error = 'SNAPSHOT_NOT_FOUND',
    leader,
  }: ResponseTo<'fetch-snapshot'>): Promise<Apis['fetch-snapshot']['response']> {
    const chunk = read && (await this.#deps.readSnapshot(read))
    return chunk ? { leader, ...chunk } : { error, leader, sizeBytes: 0, bytes: new Uint8Array(0) }
  }
}

function acknowledgement(
  response: ResponseTo<'begin-quorum-epoch'> | ResponseTo<'end-quorum-epoch'>,
): Apis['end-quorum-epoch']['response'] {
  const { error, leader } = response
  return { ...(error !== undefined && { error }), leader }
}

function isOf<A extends PeerApi>(response: OutboundResponse, api: A): response is ResponseTo<A> {
  return response.api === api
}
