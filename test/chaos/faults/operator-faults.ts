/** What operators do to a cluster that runs: they renew its certificates, withdraw a login, and upgrade a node. */
import { once } from 'node:events'
import { connect } from 'node:tls'
import { type Client, SluiceError } from '../../../src/app/sdk/index.ts'
import { present } from '../../../src/base/assert.ts'
import { metadataVersionMax } from '../../../src/core/metadata/features.ts'
import { quietClient } from '../clients/quiet-client.ts'
import { loginMsMax, password } from '../stage/lock.ts'
import { type Until } from '../until.ts'
import { type Fault, mustBe } from './fault.ts'

/** The run, as these faults need it. */
export interface Operator {
  readonly client: Client
  readonly until: Until
  readonly isWhole: () => Promise<unknown>
}

const limitMs = 30_000
const timeoutMs = 5000

/** All nodes get a new certificate. One is killed, so that it and the others have to make new connections. */
export function renewal({ until }: Operator): Fault {
  return async (stage, { ids, choice }) => {
    const lock = present(stage.lock, 'the lock of a run with renewals')
    const id = oneOf(ids, choice)
    const fingerprint = await lock.renew()
    await stage.kill(id)
    return {
      isSilencing: false,
      heal: async () => {
        await stage.start(id)
        for (const address of stage.bootstrap.split(','))
          await until(`${address} shows the new certificate`, limitMs, async () =>
            (await shownAt(address, lock.trusted())) === fingerprint ? true : undefined,
          )
        return `every broker shows the new certificate, and node ${id} began a new life`
      },
    }
  }
}

/** A user is removed while it works, and while one broker is dead. That broker must never let it in, old as its metadata are. */
export function withdrawal({ client: { admin }, until }: Operator): Fault {
  let count = 0
  return async (stage, { choice }) => {
    const lock = present(stage.lock, 'the lock of a run with withdrawals')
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
    await until(`${name} is made`, limitMs, async () =>
      admin.users.set(name, password).then(() => true),
    )
    for (const address of addresses)
      await until(
        `${address} lets ${name} in`,
        limitMs,
        async () => (await isLetIn(address)) || undefined,
      )
    const guest = quietClient(lock.wayOf(stage.bootstrap, name), name)
    await until(`${name} works`, limitMs, async () => (await isServed(guest)) || undefined)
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
          const first = await until(`broker ${id} answers ${name}`, limitMs, async () =>
            isLetIn(addresses[id - 1] ?? ''),
          )
          mustBe(!first, `broker ${id} keeps ${name} out after its start`)
          await until(`the login of ${name} ends`, loginMsMax + limitMs, async () =>
            (await isServed(guest)) ? undefined : true,
          )
        } finally {
          await guest.close()
        }
        return `${name} is kept out, also by broker ${id}, which was dead when it was removed`
      },
    }
  }
}

/** A node goes back to the last release and works. Then it stops, and when the strike ends it starts with this version. */
export function upgrade({ client: { admin }, until, isWhole }: Operator): Fault {
  return async (stage, { ids, choice }) => {
    const id = oneOf(ids, choice)
    const isBroker = stage.nodes.some((node) => node.id === id && node.isBroker)
    /** The highest `metadata.version` that the node has told of, if it has. */
    const told = async (): Promise<number | undefined> =>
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
      (await told()) === metadataVersionMax ? undefined : true,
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

/** False when the login is refused; any other failure is thrown. */
async function isServed({ admin }: Client): Promise<boolean> {
  try {
    await admin.describeFeatures({ timeoutMs })
    return true
  } catch (cause) {
    if (cause instanceof SluiceError && cause.code === 'SASL_AUTHENTICATION_FAILED') return false
    throw cause
  }
}

/** The fingerprint of the certificate at an address; undefined while nobody is there. */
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
