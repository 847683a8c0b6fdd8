/**
 * Operational changes to a running cluster, injected as faults: certificate rotation, user removal and node upgrade.
 */
import { once } from 'node:events'
import { connect } from 'node:tls'
import { type Client, SluiceError } from '../../../src/app/sdk/index.ts'
import { present } from '../../../src/base/assert.ts'
import { metadataVersionMax } from '../../../src/core/metadata/features.ts'
import { quietClient } from '../clients/quiet-client.ts'
import { reauthMsMax, password } from '../stage/lock.ts'
import { type Until } from '../until.ts'
import { type Fault, mustBe } from './fault.ts'

export interface Operator {
  readonly client: Client
  readonly until: Until
  readonly isWhole: () => Promise<unknown>
}

const limitMs = 30_000
const timeoutMs = 5000

/** Rotates the certificate of all nodes, and kills one node to force new connections between it and the others. */
export function renewal({ until }: Operator): Fault {
  return async (stage, { ids, choice }) => {
    const lock = present(stage.lock, 'the security configuration of a run with renewals')
    const id = oneOf(ids, choice)
    const fingerprint = await lock.renew()
    await stage.kill(id)
    return {
      isSilencing: false,
      heal: async () => {
        await stage.start(id)
        for (const address of stage.bootstrap.split(','))
          await until(`${address} presents the new certificate`, limitMs, async () =>
            (await shownAt(address, lock.trusted())) === fingerprint ? true : undefined,
          )
        return `every broker presents the new certificate, and node ${id} restarted`
      },
    }
  }
}

/**
 * Removes an active user while one broker is down. After its restart, that broker must never authenticate the user,
 * even though its metadata is stale.
 */
export function withdrawal({ client: { admin }, until }: Operator): Fault {
  let count = 0
  return async (stage, { choice }) => {
    const lock = present(stage.lock, 'the security configuration of a run with withdrawals')
    const name = `guest-${(count += 1)}`
    const addresses = stage.bootstrap.split(',')
    const id = oneOf(
      stage.nodes.filter(({ isBroker }) => isBroker),
      choice,
    ).id
    const isLetIn = async (bootstrap: string): Promise<boolean> => {
      await using client = quietClient(lock.wayOf(bootstrap, name), name)
      return await isServed(client)
    }
    await until(`${name} is created`, limitMs, async () =>
      admin.users.set(name, password).then(() => true),
    )
    for (const address of addresses)
      await until(
        `${address} authenticates ${name}`,
        limitMs,
        async () => (await isLetIn(address)) || undefined,
      )
    const guest = quietClient(lock.wayOf(stage.bootstrap, name), name)
    await until(`${name} is connected`, limitMs, async () => (await isServed(guest)) || undefined)
    await stage.kill(id)
    await until(`${name} is removed`, limitMs, async () => {
      if ((await admin.users.list({ timeoutMs })).every((user) => user.name !== name)) return true
      await admin.users.remove(name, { timeoutMs })
      return undefined
    })
    return {
      isSilencing: false,
      heal: async () => {
        await stage.start(id)
        try {
          const first = await until(`broker ${id} responds to ${name}`, limitMs, async () =>
            isLetIn(addresses[id - 1] ?? ''),
          )
          mustBe(!first, `broker ${id} rejects ${name} after its restart`)
          await until(`the session of ${name} expires`, reauthMsMax + limitMs, async () =>
            (await isServed(guest)) ? undefined : true,
          )
        } finally {
          await guest.close()
        }
        return `${name} is rejected, also by broker ${id}, which was down during the removal`
      },
    }
  }
}

/**
 * Downgrades a node to the last release, waits for a healthy cluster and stops the node. Healing starts it with the
 * current version.
 */
export function upgrade({ client: { admin }, until, isWhole }: Operator): Fault {
  return async (stage, { ids, choice }) => {
    const id = oneOf(ids, choice)
    const isBroker = stage.nodes.some((node) => node.id === id && node.isBroker)
    /** The highest `metadata.version` that the node reports as supported, if any. */
    const reportedMaxVersion = async (): Promise<number | undefined> =>
      isBroker
        ? (await admin.describeFeatures({ timeoutMs })).find(
            ({ name }) => name === 'metadata.version',
          )?.max
        : (await admin.describeQuorum({ timeoutMs })).voters.find(({ nodeId }) => nodeId === id)
            ?.metadataVersionMax
    await stage.stop(id)
    await stage.setVersion(id, 'released')
    await stage.start(id)
    await until(`node ${id} runs the last release`, limitMs, async () =>
      (await reportedMaxVersion()) === metadataVersionMax ? undefined : true,
    )
    await isWhole()
    await stage.stop(id)
    await stage.setVersion(id, 'this')
    return {
      isSilencing: true,
      heal: async () => {
        await stage.start(id)
        return `node ${id} ran the last release, and was upgraded`
      },
    }
  }
}

function oneOf<T>(all: readonly T[], choice: number): T {
  return present(all[Math.floor(choice * all.length)], 'one of the nodes')
}

/** Returns false if authentication fails. Rethrows any other error. */
async function isServed({ admin }: Client): Promise<boolean> {
  try {
    await admin.describeFeatures({ timeoutMs })
    return true
  } catch (cause) {
    if (cause instanceof SluiceError && cause.code === 'SASL_AUTHENTICATION_FAILED') return false
    throw cause
  }
}

/** Returns the fingerprint of the certificate at an address, or undefined if the TLS handshake fails. */
async function shownAt(address: string, ca: string): Promise<string | undefined> {
  const [host = '', port] = address.split(':')
  const socket = connect({ host, port: Number(port), ca })
  try {
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(timeoutMs) })
    return socket.getPeerCertificate().fingerprint256
  } catch {
    return undefined
  } finally {
    socket.on('error', () => undefined).destroy()
  }
}
