/**
 * Interprets golden scripts against one Raft node. The other nodes exist only as IDs in the script, which has these
 * commands:
 *
 *     node ID voters N [log EPOCH:END ...] [saved EPOCH [voted ID]] [mark EPOCH:END]
 *     MS tick | MS synced | MS resign | MS halt | MS propose COUNT [epoch EPOCH]
 *     MS taken EPOCH:END [keep log]
 *     MS ask NUMBER vote|pre-vote from ID epoch E last EPOCH:END
 *     MS ask NUMBER begin from ID epoch E
 *     MS ask NUMBER end from ID epoch E successors ID,ID
 *     MS ask NUMBER fetch from ID epoch E at EPOCH:OFFSET hw OFFSET [controller]
 *     MS ask NUMBER snapshot EPOCH:END from ID epoch E byte POSITION
 *     MS add NUMBER ID | MS remove NUMBER ID
 *     MS answer NUMBER vote granted|refused epoch E [leader ID]
 *     MS answer NUMBER fetch epoch E leader ID hw OFFSET [entries EPOCH:END [voters ID,ID]] [diverging EPOCH:END] [snapshot EPOCH:END] [error CODE]
 *     MS answer NUMBER piece epoch E leader ID byte POSITION [whole EPOCH:END voters ID,ID] [error CODE]
 *     MS answer NUMBER done epoch E
 *     MS lost NUMBER | MS refused NUMBER
 *     status
 *
 * `MS` is the current time and `NUMBER` a request ID. `ask` delivers a request to the node, and `answer` a response to
 * one of its requests. `lost` and `refused` fail a request with a timeout or a refused connection. `taken` reports a
 * local snapshot.
 */
import { assert, present } from '../../src/base/assert.ts'
import { clusterId, directoryId, epoch, nodeId, offset } from '../../src/base/id.ts'
import { type Random } from '../../src/base/random.ts'
import { type Endpoint } from '../../src/protocol/core/api/endpoint.ts'
import { type ErrorCode } from '../../src/protocol/core/api/error-code.ts'
import { type ReplicaKey, type SnapshotId } from '../../src/protocol/core/api/quorum.ts'
import { type RaftEvent } from '../../src/cluster/raft/core/event.ts'
import { Raft } from '../../src/cluster/raft/core/raft.ts'
import {
  type VoterChangeResponse,
  type LogOperation,
  type OutboundResponse,
  type OutboundRequest,
  type Ready,
} from '../../src/cluster/raft/core/ready.ts'
import { VoterSet } from '../../src/cluster/raft/core/voter-set.ts'

const cluster = clusterId('goldengoldengoldengold')

function keyOf(id: number): ReplicaKey {
  return { nodeId: nodeId(id), directoryId: directoryId(String(id).padStart(22, '0')) }
}

function endpointOf(id: number): Endpoint {
  return { listener: 'CONTROLLER', host: `node${id}`, port: 7093 }
}

function votersOf(ids: readonly number[]): VoterSet {
  return new VoterSet(ids.map((id) => ({ ...keyOf(id), endpoints: [endpointOf(id)] })))
}

function snapshotOf(text = ''): SnapshotId {
  const { epoch: last, at } = pairOf(text)
  return { epoch: epoch(last), endOffset: offset(at) }
}

function pairOf(text: string): { readonly epoch: number; readonly at: number } {
  const [left, right] = text.split(':')
  return { epoch: Number(left), at: Number(right) }
}

/** A random source that always returns 0.5, so that every timeout in a script is predictable. */
const fixedRandom: Random = {
  next: () => 0.5,
  below: () => 0,
  chance: () => false,
  fork: () => fixedRandom,
}

/** Holds the node's state across the blocks of one script. */
export class RaftScript {
  #raft: Raft | undefined
  #local = keyOf(1)
  #lastOperation = 0
  #end = 0

  /** Runs the commands of one block and returns their output. Comments and empty lines are ignored. */
  play(block: string): string {
    const lines = block.split('\n').filter((line) => line.trim() !== '' && !line.startsWith('#'))
    const out = lines.flatMap((line) => this.#line(line.split(/\s+/)))
    return out.length === 0 ? 'nothing' : out.join('\n')
  }

  #line(words: readonly string[]): readonly string[] {
    if (words[0] === 'node') return this.#start(words)
    const raft = present(this.#raft, 'the node; start with a node line')
    if (words[0] === 'status') {
      const { role, leader, logEndOffset, durableEndOffset, highWatermark } = raft.status()
      const leaderText = leader.leaderId === undefined ? 'nobody' : `node ${leader.leaderId}`
      return [
        `${role} epoch ${leader.epoch} led by ${leaderText}, log ${logEndOffset}, synced ${durableEndOffset}, committed ${highWatermark}`,
      ]
    }
    const event = this.#event(words.slice(1))
    return this.#show(raft.step(event, Number(words[0])))
  }

  #start(words: readonly string[]): readonly string[] {
    const count = Number(after(words, 'voters') ?? '3')
    const logText = between(words, 'log', ['saved', 'mark'])
    const ends = (logText.length > 0 ? logText : ['0:1']).map(pairOf)
    const saved = after(words, 'saved')
    const voted = after(words, 'voted')
    const mark = after(words, 'mark')
    const voters = votersOf(Array.from({ length: count }, (_, index) => index + 1))
    this.#local = keyOf(Number(words[1]))
    this.#end = ends.at(-1)?.at ?? 0
    this.#raft = new Raft(
      {
        clusterId: cluster,
        local: this.#local,
        ...(saved !== undefined && {
          saved: {
            epoch: epoch(Number(saved)),
            ...(voted !== undefined && { votedFor: keyOf(Number(voted)) }),
          },
        }),
        log: {
          endOffset: offset(this.#end),
          epochs: ends.map((end, index) => ({
            epoch: epoch(end.epoch),
            startOffset: offset(ends[index - 1]?.at ?? 0),
          })),
          voterSets: [{ offset: offset(0), voters }],
          ...(mark !== undefined && {
            mark: { epoch: epoch(pairOf(mark).epoch), endOffset: offset(pairOf(mark).at) },
          }),
        },
        times: {
          fetchTimeoutMs: 1000,
          electionTimeoutMs: 500,
          fetchWaitMsMax: 300,
          retryMs: 50,
          fetchBytesMax: 1000,
        },
        random: fixedRandom,
      },
      0,
    )
    return []
  }

  #event(words: readonly string[]): RaftEvent {
    const number = Number(words[1])
    const local = present(this.#raft, 'the node')
    switch (words[0]) {
      case 'tick':
        return { type: 'tick' }
      case 'synced':
        return { type: 'synced', number: this.#lastOperation }
      case 'resign':
        return { type: 'resign' }
      case 'taken':
        return {
          type: 'snapshot-taken',
          snapshot: snapshotOf(words[1]),
          mayTrim: !words.includes('keep'),
        }
      case 'halt':
        return { type: 'halt' }
      case 'propose': {
        const requested = after(words, 'epoch')
        const own = requested === undefined ? local.status().leader.epoch : epoch(Number(requested))
        return { type: 'propose', epoch: own, recordCount: number }
      }
      case 'lost':
        return { type: 'no-answer', requestId: number, isRejected: false }
      case 'refused':
        return { type: 'no-answer', requestId: number, isRejected: true }
      case 'add':
      case 'remove': {
        const api = words[0] === 'add' ? 'add-voter' : 'remove-voter'
        const change = { api, nodeId: nodeId(Number(words[2])) } as const
        return { type: 'change-voters', requestId: number, change }
      }
      case 'ask':
        return this.#requestEvent(number, words)
      case 'answer':
        return this.#responseEvent(number, words)
      default:
        throw new Error(`not a command: ${words.join(' ')}`)
    }
  }

  #requestEvent(requestId: number, words: readonly string[]): RaftEvent {
    const from = keyOf(Number(after(words, 'from')))
    const requested = epoch(Number(after(words, 'epoch')))
    const common = { clusterId: cluster }
    const voter = this.#local
    switch (words[2]) {
      case 'vote':
      case 'pre-vote': {
        const last = pairOf(after(words, 'last') ?? '0:1')
        const request = {
          api: 'vote' as const,
          ...common,
          candidate: from,
          voter,
          epoch: requested,
          lastEpoch: epoch(last.epoch),
          lastOffset: offset(last.at),
          isPreVote: words[2] === 'pre-vote',
        }
        return { type: 'request', requestId, request }
      }
      case 'begin': {
        const leader = { leaderId: from.nodeId, leaderEpoch: requested }
        return {
          type: 'request',
          requestId,
          request: { api: 'begin-quorum-epoch', ...common, voter, ...leader },
        }
      }
      case 'end': {
        const ids = (after(words, 'successors') ?? '').split(',').filter((id) => id !== '')
        const preferredSuccessors = ids.map((id) => keyOf(Number(id)))
        const leader = { leaderId: from.nodeId, leaderEpoch: requested }
        return {
          type: 'request',
          requestId,
          request: { api: 'end-quorum-epoch', ...common, ...leader, preferredSuccessors },
        }
      }
      case 'snapshot': {
        const chunk = { snapshot: snapshotOf(words[3]), position: Number(after(words, 'byte')) }
        const request = {
          api: 'fetch-snapshot' as const,
          ...common,
          replica: from,
          currentEpoch: requested,
          ...chunk,
          bytesMax: 1000,
        }
        return { type: 'request', requestId, request }
      }
      default: {
        const at = pairOf(after(words, 'at') ?? '0:0')
        const request = {
          api: 'quorum-fetch' as const,
          ...common,
          replica: from,
          currentEpoch: requested,
          fetchOffset: offset(at.at),
          lastFetchedEpoch: epoch(at.epoch),
          highWatermark: offset(Number(after(words, 'hw') ?? '0')),
          waitMsMax: 300,
          bytesMax: 1000,
          ...(words.includes('controller') && { endpoint: endpointOf(from.nodeId) }),
        }
        return { type: 'request', requestId, request }
      }
    }
  }

  #responseEvent(requestId: number, words: readonly string[]): RaftEvent {
    const leaderId = after(words, 'leader')
    const leader = {
      epoch: epoch(Number(after(words, 'epoch'))),
      ...(leaderId !== undefined && { leaderId: nodeId(Number(leaderId)) }),
    }
    if (words[2] === 'vote') {
      const isGranted = words[3] === 'granted'
      return { type: 'response', requestId, response: { api: 'vote', leader, isGranted } }
    }
    if (words[2] === 'done') {
      return { type: 'response', requestId, response: { api: 'begin-quorum-epoch', leader } }
    }
    const voters = after(words, 'voters')
    const error = after(words, 'error')
    if (words[2] === 'piece') {
      const whole = after(words, 'whole')
      const ids = (voters ?? '').split(',').map(Number)
      const loaded = whole !== undefined && { snapshot: snapshotOf(whole), voters: votersOf(ids) }
      const response = {
        api: 'fetch-snapshot' as const,
        leader,
        position: Number(after(words, 'byte')),
        ...(isCode(error) && { error }),
        ...(loaded !== false && { loaded }),
      }
      return { type: 'response', requestId, response }
    }
    const entries = after(words, 'entries')
    const diverging = after(words, 'diverging')
    const snapshot = after(words, 'snapshot')
    const base = offset(this.#end)
    const run = entries === undefined ? undefined : pairOf(entries)
    return {
      type: 'response',
      requestId,
      response: {
        api: 'quorum-fetch',
        leader,
        logStartOffset: offset(0),
        highWatermark: offset(Number(after(words, 'hw') ?? '0')),
        ...(isCode(error) && { error }),
        ...(diverging !== undefined && {
          diverging: {
            epoch: epoch(pairOf(diverging).epoch),
            endOffset: offset(pairOf(diverging).at),
          },
        }),
        ...(snapshot !== undefined && { snapshot: snapshotOf(snapshot) }),
        ...(run !== undefined && {
          run: {
            baseOffset: base,
            endOffset: offset(run.at),
            voterSets:
              voters === undefined
                ? []
                : [{ offset: base, voters: votersOf(voters.split(',').map(Number)) }],
            epochs: [{ epoch: epoch(run.epoch), startOffset: base }],
          },
        }),
      },
    }
  }

  #show(ready: Ready): readonly string[] {
    const voted = ready.save?.votedFor === undefined ? '' : ` voted ${ready.save.votedFor.nodeId}`
    const save = ready.save === undefined ? [] : [`save epoch ${ready.save.epoch}${voted}`]
    const committed = ready.highWatermark === undefined ? [] : [`committed ${ready.highWatermark}`]
    return [
      ...save,
      ...ready.log.map((operation) => this.#showOperation(operation)),
      ...ready.responses.map(showResponse),
      ...ready.sends.map(showSend),
      ...committed,
      ...ready.changeResponses.map(showChange),
    ]
  }

  #showOperation(operation: LogOperation): string {
    this.#lastOperation = operation.number
    this.#end = present(this.#raft, 'the node').status().logEndOffset
    switch (operation.type) {
      case 'truncate':
        return `truncate to ${operation.endOffset}`
      case 'append-leader-change':
        return `append leader change of epoch ${operation.epoch} at ${operation.baseOffset}`
      case 'append-proposal':
        return `append ${operation.recordCount} proposed at ${operation.baseOffset} in epoch ${operation.epoch}`
      case 'append-voters':
        return `append voters ${idsOf(operation.voters)} at ${operation.baseOffset} in epoch ${operation.epoch}`
      case 'install-snapshot':
        return `install the snapshot ${showSnapshot(operation.snapshot)}`
      case 'cut-start':
        return `start at ${operation.startOffset}, keep snapshots from ${operation.snapshotsFrom} on`
      default:
        return `append fetched ${operation.baseOffset} to ${operation.endOffset}`
    }
  }
}

function showResponse(response: OutboundResponse): string {
  const { leaderId } = response.leader
  const leaderText = `epoch ${response.leader.epoch}${leaderId === undefined ? '' : ` leader ${leaderId}`}`
  const error = response.error === undefined ? '' : ` ${response.error}`
  const head = `answer ${response.requestId}${error}`
  if (response.api === 'vote')
    return `${head} ${response.isGranted ? 'granted' : 'refused'} ${leaderText}`
  if (response.api === 'fetch-snapshot') {
    const { read: chunk } = response
    const from = chunk && ` snapshot ${showSnapshot(chunk.snapshot)} from byte ${chunk.position}`
    return `${head} ${leaderText}${from ?? ''}`
  }
  if (response.api !== 'quorum-fetch') return `${head} ${leaderText}`
  const { read, diverging, snapshot } = response
  const entries = read === undefined ? '' : ` entries ${read.from} to ${read.upTo}`
  const parts =
    diverging === undefined ? '' : ` diverging ${diverging.epoch}:${diverging.endOffset}`
  const begins = snapshot === undefined ? '' : ` begin with snapshot ${showSnapshot(snapshot)}`
  return `${head} ${leaderText} hw ${response.highWatermark}${entries}${parts}${begins}`
}

function showSnapshot({ epoch: last, endOffset }: SnapshotId): string {
  return `${last}:${endOffset}`
}

function showChange({ requestId, outcome }: VoterChangeResponse): string {
  const result = outcome.ok
    ? `voters ${idsOf(outcome.value.voters)}`
    : `${outcome.code}: ${outcome.message}`
  return `answer ${requestId} ${result}`
}

function idsOf(keys: readonly ReplicaKey[]): string {
  return keys.map((key) => key.nodeId).join(',')
}

function showSend({ requestId, to, request }: OutboundRequest): string {
  const target = to.type === 'bootstrap' ? 'anybody' : `node ${to.nodeId}`
  const head = `send ${requestId} to ${target}:`
  switch (request.api) {
    case 'vote':
      return `${head} ${request.isPreVote ? 'pre-vote' : 'vote'} epoch ${request.epoch} last ${request.lastEpoch}:${request.lastOffset}`
    case 'begin-quorum-epoch':
      return `${head} begin epoch ${request.leaderEpoch}`
    case 'end-quorum-epoch': {
      return `${head} end epoch ${request.leaderEpoch} successors ${idsOf(request.preferredSuccessors)}`
    }
    case 'fetch-snapshot':
      return `${head} fetch snapshot ${showSnapshot(request.snapshot)} from byte ${request.position}`
    default:
      return `${head} fetch epoch ${request.currentEpoch} at ${request.lastFetchedEpoch}:${request.fetchOffset} hw ${request.highWatermark}`
  }
}

function after(words: readonly string[], name: string): string | undefined {
  const at = words.indexOf(name)
  return at < 0 ? undefined : words[at + 1]
}

function between(
  words: readonly string[],
  name: string,
  ends: readonly string[],
): readonly string[] {
  const from = words.indexOf(name)
  if (from < 0) return []
  const rest = words.slice(from + 1)
  const to = rest.findIndex((word) => ends.includes(word))
  return to < 0 ? rest : rest.slice(0, to)
}

function isCode(text: string | undefined): text is ErrorCode {
  assert(text !== '', 'an error needs its code')
  return text !== undefined
}
