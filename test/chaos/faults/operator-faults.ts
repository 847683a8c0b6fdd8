/**
 * Operational changes to a running cluster, injected as faults: certificate rotation, user removal and node upgrade.
 */
import { once } from 'node:events'
import { connect } from 'node:tls'
import { type Client, SluiceError } from '../../../src/app/sdk/index.ts'
import { present } from '../../../src/base/assert.ts'
import { quietClient } from '../clients/quiet-client.ts'
import { reauthMsMax, password } from '../cluster/security.ts'
import { type Until } from '../until.ts'
import { type Fault, assertEffect } from './fault.ts'

export interface OperatorDeps {
  readonly client: Client
  readonly until: Until
  readonly untilHealthy: () => Promise<unknown>
}

const limitMs = 30_000
const timeoutMs = 5000

/** Rotates the certificate of all nodes, and kills one node to force new connections between it and the others. */
export function renewal({ until }: OperatorDeps): Fault {
  return async (cluster, { ids, choice }) => {
    const security = present(cluster.security, 'the security configuration of a run with renewals')
    const id = oneOf(ids, choice)
    const fingerprint = await security.renew()
    await cluster.kill(id)
    return {
      forcesFailover: false,
      heal: async () => {
        await cluster.start(id)
        for (const address of cluster.bootstrap.split(','))
          await until(`${address} presents the new certificate`, limitMs, async () =>
            (await fingerprintAt(address, security.caBundle())) === fingerprint ? true : undefined,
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
export function withdrawal({ client: { admin }, until }: OperatorDeps): Fault {
  let count = 0
  return async (cluster, { choice }) => {
    const security = present(
      cluster.security,
      'the security configuration of a run with withdrawals',
    )
    const name = `guest-${(count += 1)}`
    const addresses = cluster.bootstrap.split(',')
    const id = oneOf(
      cluster.nodes.filter(({ isBroker }) => isBroker),
      choice,
    ).id
    const canAuthenticate = async (bootstrap: string): Promise<boolean> => {
      await using client = quietClient(security.clientOptions(bootstrap, name), name)
      return await isAuthenticated(client)
    }
    await until(`${name} is created`, limitMs, async () =>
      admin.users.set(name, password).then(() => true),
    )
    for (const address of addresses)
      await until(
        `${address} authenticates ${name}`,
        limitMs,
        async () => (await canAuthenticate(address)) || undefined,
      )
    const userClient = quietClient(security.clientOptions(cluster.bootstrap, name), name)
    await until(
      `${name} is connected`,
      limitMs,
      async () => (await isAuthenticated(userClient)) || undefined,
    )
    await cluster.kill(id)
    await until(`${name} is removed`, limitMs, async () => {
      if ((await admin.users.list({ timeoutMs })).every((user) => user.name !== name)) return true
      await admin.users.remove(name, { timeoutMs })
      return undefined
    })
    return {
      forcesFailover: false,
      heal: async () => {
        await cluster.start(id)
        try {
          const isAccepted = await until(`broker ${id} responds to ${name}`, limitMs, async () =>
            canAuthenticate(addresses[id - 1] ?? ''),
          )
          assertEffect(!isAccepted, `broker ${id} rejects ${name} after its restart`)
          await until(`the session of ${name} expires`, reauthMsMax + limitMs, async () =>
            (await isAuthenticated(userClient)) ? undefined : true,
          )
        } finally {
          await userClient.close()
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
export function upgrade({ until, untilHealthy }: Omit<OperatorDeps, 'client'>): Fault {
  return async (cluster, { ids, choice }) => {
    const id = oneOf(ids, choice)
    const reportedVersion = async (): Promise<string> =>
      until(`node ${id} reports its version`, limitMs, async () =>
        versionAt(cluster.httpAddress(id)),
      )
    const current = await reportedVersion()
    await cluster.stop(id)
    await cluster.setVersion(id, 'released')
    await cluster.start(id)
    const released = await reportedVersion()
    assertEffect(released !== current, `node ${id} runs the last release instead of ${current}`)
    await untilHealthy()
    await cluster.stop(id)
    await cluster.setVersion(id, 'this')
    return {
      forcesFailover: true,
      heal: async () => {
        await cluster.start(id)
        assertEffect((await reportedVersion()) === current, `node ${id} runs ${current} again`)
        return `node ${id} ran ${released}, and was upgraded to ${current}`
      },
    }
  }
}

/** Returns the version in a node's metrics, or undefined while the node does not serve them. */
async function versionAt(httpAddress: string): Promise<string | undefined> {
  try {
    const response = await fetch(`http://${httpAddress}/metrics`, {
      signal: AbortSignal.timeout(timeoutMs),
    })
    return /^sluice_build_info\{(?:.*,)?version="([^"]+)"/m.exec(await response.text())?.[1]
  } catch {
    return undefined
  }
}

function oneOf<T>(all: readonly T[], choice: number): T {
  return present(all[Math.floor(choice * all.length)], 'one of the nodes')
}

/** Returns false if authentication fails. Rethrows any other error. */
async function isAuthenticated({ admin }: Client): Promise<boolean> {
  try {
    await admin.describeFeatures({ timeoutMs })
    return true
  } catch (cause) {
    if (cause instanceof SluiceError && cause.code === 'SASL_AUTHENTICATION_FAILED') return false
    throw cause
  }
}

/** Returns the fingerprint of the certificate at an address, or undefined if the TLS handshake fails. */
async function fingerprintAt(address: string, ca: string): Promise<string | undefined> {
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
