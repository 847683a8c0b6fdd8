/**
 * Restarts three real nodes one by one, each at a new loopback address, while DNS keeps returning the former address
 * for a while. Runs only in `npm run interop`, because it measures time.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import dns from 'node:dns'
import { once } from 'node:events'
import { mkdtempDisposable, rename, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { command } from '../processes/bundled.ts'
import { sluice } from '../processes/command.ts'
import { freePort } from '../processes/free-port.ts'

const isEnabled = process.env['INTEROP'] === 'all' && process.platform === 'linux'
const cacheMs = 15_000
const ids = [1, 2, 3]
const preload = new URL('kubernetes/pod-dns.cjs', import.meta.url).pathname

/** Listens and never accepts. Once the backlog is full, the kernel drops each SYN, as for an address that has vanished. */
const blackHole = `const [host, ...ports] = process.argv.slice(1)
for (const port of ports) require('net').createServer().listen({ host, port: Number(port), backlog: 1 })
setImmediate(() => { console.log('listening'); Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300000); process.exit() })`

function uuid(): string {
  return `A${randomBytes(16).toString('base64url').slice(1)}`
}

async function nodesIn(dir: string, stack: AsyncDisposableStack) {
  const [client, controller, http] = [await freePort(), await freePort(), await freePort()]
  const hosts: Record<string, string[]> = {}
  const hostsFile = join(dir, 'hosts')
  const children = new Map<number, ChildProcess>()
  const configOf = async (id: number, address: string): Promise<string> => {
    const at = (host: string): string =>
      `CLIENT://${host}:${client},CONTROLLER://${host}:${controller}`
    const lines = [
      ...[`node.id=${id}`, `listeners=${at(address)}`, `advertised.listeners=${at(`n${id}.test`)}`],
      ...[`log.dirs=${dir}/${id}/records`, `metadata.log.dir=${dir}/${id}/metadata`],
      `controller.quorum.bootstrap.servers=${ids.map((one) => `n${one}.test:${controller}`).join()}`,
      `http.listener=${address}:${http}`,
    ]
    await writeFile(join(dir, `${id}.properties`), lines.join('\n'))
    return join(dir, `${id}.properties`)
  }
  const stop = async (id: number, signal: NodeJS.Signals): Promise<void> => {
    const child = children.get(id)
    if (child?.kill(signal) === true) await once(child, 'exit')
  }
  const voters = ids.map((id) => `${id}@n${id}.test:${controller}:${uuid()}`).join()
  const format = ['format', '--cluster-id', uuid(), '--initial-controllers', voters]
  for (const id of ids) {
    const formatted = await sluice([...format, '--config', await configOf(id, `127.0.${id}.1`)])
    expect(formatted).toMatchObject({ status: 0 })
    stack.defer(async () => stop(id, 'SIGKILL'))
  }
  vi.spyOn(dns.promises, 'lookup').mockImplementation((async (name: string) =>
    Promise.resolve((hosts[name] ?? [name]).map((address) => ({ address, family: 4 })))) as never)
  return {
    bootstrap: ids.map((id) => `n${id}.test:${client}`),
    stop,
    start: async (id: number, address: string): Promise<void> => {
      const args = ['--require', preload, command, 'start', '--config', await configOf(id, address)]
      const env = { PATH: process.env['PATH'], POD_HOSTS: hostsFile }
      children.set(id, spawn(process.execPath, args, { env, stdio: 'ignore' }))
    },
    publish: async (id: number, address: string): Promise<void> => {
      hosts[`n${id}.test`] = [address]
      await writeFile(`${hostsFile}.new`, JSON.stringify(hosts))
      await rename(`${hostsFile}.new`, hostsFile)
    },
    silence: async (address: string): Promise<void> => {
      const child = spawn(process.execPath, [
        '-e',
        blackHole,
        address,
        `${client}`,
        `${controller}`,
      ])
      stack.defer(() => void child.kill('SIGKILL'))
      await once(child.stdout, 'data')
      for (const port of [client, client, controller, controller]) {
        const socket = connect(port, address).on('error', () => undefined)
        stack.defer(() => void socket.destroy())
      }
    },
    awaitReady: async (address: string): Promise<void> => {
      const status = async () => (await fetch(`http://${address}:${http}/readyz`)).status
      await expect.poll(status, { timeout: 90_000, interval: 200 }).toBe(200)
    },
  }
}

test.runIf(isEnabled)(
  'a rolling restart with stale DNS stalls no write for as long as the cache lasts',
  async () => {
    await using dir = await mkdtempDisposable(join(tmpdir(), 'sluice-addresses-'))
    await using stack = new AsyncDisposableStack()
    const nodes = await nodesIn(dir.path, stack)
    for (const id of ids) await nodes.publish(id, `127.0.${id}.1`)
    for (const id of ids) await nodes.start(id, `127.0.${id}.1`)
    for (const id of ids) await nodes.awaitReady(`127.0.${id}.1`)
    await using client = new Client({ bootstrap: nodes.bootstrap })
    await client.admin.createTopic('t', { partitions: 3, replicationFactor: 3 })
    await using producer = client.producer()
    const write = async (): Promise<number> => {
      const startMs = performance.now()
      await Promise.all(
        ids.map(async (id) => producer.send('t', { partition: id - 1, value: 'x' })),
      )
      return performance.now() - startMs
    }
    await write()
    const done = new AbortController()
    const stallsMs: number[] = []
    const load = async (): Promise<void> => {
      while (!done.signal.aborted) {
        stallsMs.push(await write())
        await sleep(50)
      }
    }
    const roll = async (): Promise<void> => {
      for (const id of ids) {
        const address = `127.0.${id}.2`
        await nodes.stop(id, 'SIGTERM')
        await nodes.silence(`127.0.${id}.1`)
        await nodes.start(id, address)
        const expiry = sleep(cacheMs).then(async () => nodes.publish(id, address))
        await nodes.awaitReady(address)
        if (id === 3) await expiry
      }
      const leaders = async () =>
        new Set((await client.admin.describeTopic('t')).partitions.map(({ leader }) => leader)).size
      await expect.poll(leaders, { timeout: 30_000 }).toBe(3)
    }
    const rolled = roll().finally(() => {
      done.abort()
    })
    await Promise.all([load(), rolled])
    const longestMs = Math.round(Math.max(...stallsMs))
    process.stdout.write(`Longest of ${stallsMs.length} writes: ${longestMs} ms\n`)
    expect(longestMs).toBeLessThan(cacheMs / 3)
  },
  300_000,
)
