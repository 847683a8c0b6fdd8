/**
 * Verifies that a node's object store enforces conditional writes and serves every kind of request that the node sends.
 * The check runs at startup or, if the store is unreachable then, before the first write.
 */
import { equalBytes, MalformedBytesError, utf8 } from '../../../../base/bytes.ts'
import { type ClusterId, type NodeId } from '../../../../base/id.ts'
import { type ObjectStore } from '../../ports.ts'
import { ObjectStoreFault } from '../../../../ports/fault.ts'
import { type Ports } from '../../../../ports/ports.ts'
import { Bucket } from './bucket.ts'
import { hasException } from '../../../../config/security-policy.ts'
import { type Settings } from '../../../../config/settings.ts'
import { type NodeIdentity, throwIfShared } from '../../../../node/directories.ts'
import { StartFailure } from '../../../../node/start-failure.ts'

interface CheckingNode {
  readonly ports: Pick<Ports, 'clock' | 'entropy' | 'telemetry'>
  readonly clusterId: ClusterId
  readonly nodeId: NodeId
}

/** The timeout of each request at startup. A broker must be able to start while its store is unavailable. */
const startTimeoutMs = 3000
const probeRange = { position: 100, length: 1024 }

export class StoreCheck {
  readonly store: ObjectStore
  readonly #node: CheckingNode
  #checking: Promise<void> | undefined

  constructor(store: ObjectStore, node: CheckingNode) {
    this.store = store
    this.#node = node
  }

  /** Rejects with an `ObjectStoreFault` whose code is `unusable`. Any other fault is logged, and the node starts. */
  static async atStart(store: ObjectStore, node: CheckingNode): Promise<StoreCheck> {
    const check = new StoreCheck(store, node)
    const { clock, entropy, telemetry } = node.ports
    const { signal } = new AbortController()
    try {
      await check.ensurePassed(
        new Bucket({ store, clock, entropy, signal, timeoutMs: startTimeoutMs }),
      )
    } catch (cause) {
      if (!(cause instanceof ObjectStoreFault) || cause.code === 'unusable') throw cause
      telemetry.log('error', 'object-store-failed', { reason: cause.message })
    }
    return check
  }

  /**
   * Resolves once the store has passed the check. Otherwise rejects with `ObjectStoreFault`, and the next call retries.
   */
  async ensurePassed(bucket: Bucket): Promise<void> {
    const { ports, clusterId, nodeId } = this.#node
    this.#checking ??= probe(bucket, `${clusterId}/probe-${nodeId}/`, ports.entropy.uuid()).catch(
      (cause: unknown) => {
        this.#checking = undefined
        throw cause
      },
    )
    await this.#checking
  }
}

/** Calls every method of the store, on a unique key under `prefix`. */
async function probe(bucket: Bucket, prefix: string, uuid: string): Promise<void> {
  const key = `${prefix}${uuid}`
  const problem = (await checkConditionalWrites(bucket, key)) ?? (await checkReads(bucket, key))
  const names = await bucket.list(prefix)
  // This also removes the keys of earlier probes that were interrupted.
  for (const name of names) await bucket.remove(`${prefix}${name}`)
  // A second process with the same node ID may have removed the key, which explains any problem.
  if (!names.includes(uuid))
    throw new ObjectStoreFault(problem ?? `${bucket.url} does not list the new object ${key}`)
  if (problem !== undefined) throw new ObjectStoreFault(problem, 'unusable')
}

/** Returns why the store is unusable, if it is. Without conditions, a deposed leader could overwrite its successor's manifest. */
async function checkConditionalWrites(bucket: Bucket, key: string): Promise<string | undefined> {
  const advice = 'use a store that supports If-Match and If-None-Match'
  const rejected = `${bucket.url} rejected a conditional write whose condition held: ${advice}`
  const overwrote = (what: string): string =>
    `${bucket.url} does not enforce conditional writes: it overwrote an object that ${what}. Two leaders could overwrite each other's records: ${advice}`
  const first = await bucket.swap(key, utf8('1'))
  if (first === undefined) return rejected
  if ((await bucket.swap(key, utf8('2'))) !== undefined) return overwrote('had to be absent')
  // A new leader gets the version from a read, and afterwards from its own writes.
  const read = await bucket.get(key, () => undefined)
  const second = read && (await bucket.swap(key, utf8('3'), read.version))
  if (second === undefined) return rejected
  if ((await bucket.swap(key, utf8('4'), first)) !== undefined) return overwrote('had changed')
  return (await bucket.swap(key, utf8('5'), second)) === undefined ? rejected : undefined
}

/** Uploads an object and reads a range of it. Returns why the store is unusable, if it is. */
async function checkReads(bucket: Bucket, key: string): Promise<string | undefined> {
  const { position, length } = probeRange
  const bytes = Uint8Array.from({ length: 2 * length }, (_, index) => index % 251)
  await bucket.put(key, [bytes.subarray(0, length), bytes.subarray(length)])
  const compare = (read: Uint8Array): void => {
    if (!equalBytes(read, bytes.subarray(position, position + length)))
      throw new MalformedBytesError('it differs from what was written')
  }
  try {
    await bucket.read(key, compare, probeRange)
    return undefined
  } catch (cause) {
    if (cause instanceof ObjectStoreFault && cause.code !== 'failed') return cause.message
    throw cause
  }
}

/**
 * Opens and probes a broker's object store at node startup. Throws `StartFailure` if the store is unusable, but not if
 * it is merely unreachable.
 */
export async function openStoreCheck(
  ports: Ports,
  settings: Settings,
  identity: NodeIdentity,
): Promise<StoreCheck> {
  try {
    const store = await ports.openObjectStore?.(settings)
    if (store === undefined) throw new ObjectStoreFault('This kind of node has no object store')
    if (!hasException(settings, 'shared-directories'))
      throwIfShared(settings, await store.makePrivate?.(`${identity.clusterId}/`))
    return await StoreCheck.atStart(store, { ports, ...identity })
  } catch (cause) {
    if (!(cause instanceof ObjectStoreFault)) throw cause
    const message = `Setting remote.log.storage.url cannot be used. ${cause.message}.`
    throw new StartFailure('INVALID_CONFIG', message, { cause })
  }
}
