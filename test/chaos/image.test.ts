/** The image's default command, as the manual runs it. */
import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { promisify } from 'node:util'
import { afterAll, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { freePort } from '../processes/free-port.ts'
import { openDocker } from './cluster/docker.ts'

const engine = await openDocker()
const polling = { timeout: 120_000, interval: 1000 }

afterAll(async () => {
  if (typeof engine !== 'string') await engine.janitor.close()
})

async function docker(...args: readonly string[]): Promise<string> {
  const { stdout, stderr } = await promisify(execFile)('docker', args)
  return (stdout + stderr).trim()
}

/** A volume, and a function that replaces its container and waits until the node is ready or has exited. */
async function installation() {
  if (typeof engine === 'string') throw new Error(engine)
  const name = `sluice-image-${randomUUID()}`
  const label = `sluice.chaos=${name}`
  await engine.janitor.watch({ type: 'label', label })
  await docker('volume', 'create', '--label', label, name)
  const [bootstrap, http] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`]
  const start = async (...variables: readonly string[]): Promise<string> => {
    await docker('stop', name).then(async () => docker('rm', name), String)
    const advertised = `SLUICE_ADVERTISED_LISTENERS=CLIENT://${bootstrap}`
    await docker(
      ...['run', '-d', '--name', name, '--label', label, '--no-healthcheck', '-v', `${name}:/data`],
      ...['-p', `${bootstrap}:7092`, '-p', `${http}:7080`],
      ...[advertised, ...variables].flatMap((variable) => ['-e', variable]),
      engine.image,
    )
    await expect.poll(async () => docker('logs', name), polling).toMatch(/^sluice( ready|: )/m)
    return docker('logs', name)
  }
  const password = async (): Promise<string> => docker('exec', name, 'cat', '/data/admin-password')
  return { name, bootstrap, http, start, password }
}

async function topicsFor(bootstrap: string, password?: string): Promise<string> {
  const sasl = password === undefined ? {} : { sasl: { username: 'admin', password } }
  await using client = new Client({ bootstrap, ...sasl })
  return JSON.stringify(await client.admin.listTopics().catch(String))
}

test.runIf(typeof engine !== 'string')(
  'the first start generates a password, and no port serves anything without it',
  async () => {
    const node = await installation()
    const log = await node.start()
    const password = await node.password()
    expect(password).toMatch(/^[\da-f]{48}$/)
    expect([log.includes('/data/admin-password'), log.includes(password)]).toEqual([true, false])
    const { bootstrap } = node
    await using client = new Client({ bootstrap, sasl: { username: 'admin', password } })
    await client.admin.createTopic('orders')
    await client.producer().send('orders', { value: 'first' })
    expect(await topicsFor(bootstrap)).toMatch(/authenticat/i)
    expect(await topicsFor(bootstrap, 'wrong')).toContain('the password is wrong')
    const statusOf = async (path: string) => (await fetch(`http://${node.http}${path}`)).status
    const paths = ['/readyz', '/subjects', '/api/v1/topics', '/metrics']
    expect(await Promise.all(paths.map(statusOf))).toEqual([200, 403, 403, 403])
    // The controller port, 7093, listens only on 127.0.0.1.
    const sockets = await docker('exec', node.name, 'cat', '/proc/net/tcp')
    expect(sockets.match(/\w+(?=:1BB5 0+:0000)/g)).toEqual(['0100007F'])

    await node.start('SLUICE_HTTP_PLAINTEXT_AUTH_ENABLE=true')
    expect(await topicsFor(bootstrap, password)).toContain('orders')
    const headers = { authorization: `Basic ${btoa(`admin:${password}`)}` }
    expect(await statusOf('/subjects')).toBe(401)
    expect((await fetch(`http://${node.http}/api/v1/topics`, { headers })).status).toBe(200)
  },
  400_000,
)

test.runIf(typeof engine !== 'string')(
  'a volume that ran without authentication neither stays open nor closes without a choice',
  { tags: 'release', timeout: 400_000 },
  async () => {
    const node = await installation()
    const { bootstrap } = node
    await node.start('SLUICE_SECURITY_EXCEPTIONS=anonymous-clients')
    await using client = new Client({ bootstrap })
    await client.admin.createTopic('orders')
    expect(await node.start()).toMatch(/EXCEPTIONS=anonymous-clients.*EXCEPTIONS=none/)
    await node.start('SLUICE_SECURITY_EXCEPTIONS=none')
    expect(await topicsFor(bootstrap)).toMatch(/authenticat/i)
    expect(await topicsFor(bootstrap, await node.password())).toContain('orders')
  },
)
