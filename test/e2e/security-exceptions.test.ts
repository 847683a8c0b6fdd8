/** Each value of `security.exceptions` on a real node: the refusal without it, and what it allows. */
import { execFile } from 'node:child_process'
import { appendFileSync, chmodSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { configFileOf } from '../../src/app/local-cluster/node-process.ts'
import { Client } from '../../src/app/sdk/index.ts'
import { securityExceptions } from '../../src/config/formats.ts'
import { sluice, sluiceProcess } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'

const sasl = [
  'listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
  'sasl.jaas.config=ScramLoginModule required username="admin" password="secret";',
]
const login = { username: 'admin', password: 'secret' }
const env = { SLUICE_USER: 'admin', SLUICE_PASSWORD: 'secret' }

/** Stops the only node, and adds lines to its configuration. Returns the file. */
async function reconfigure(running: TemporaryCluster, ...lines: string[]): Promise<string> {
  await running.cluster.stop(1)
  const file = configFileOf(running.status.nodes[0]?.dir ?? '')
  appendFileSync(file, `\n${lines.join('\n')}\n`)
  return file
}

/** Starts a node that must refuse, and returns its message. */
async function refusalOf(file: string): Promise<string> {
  const { status, stdout, stderr } = await sluiceProcess(['start', '--config', file])
  expect({ status, stdout }).toEqual({ status: 2, stdout: '' })
  return /^sluice: (.*)$/m.exec(stderr)?.[1] ?? stderr
}

test('a node whose clients authenticate does not start with an open controller port', async () => {
  const set = [...sasl, 'listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT']
  await expect(startTemporaryCluster({ nodeCount: 1, set })).rejects.toThrow(
    /act as a node on the listener CONTROLLER.*security\.exceptions=anonymous-nodes,no-acls/,
  )
}, 240_000)

test(
  'the first upgraded node names one setting that locks no user out, and doctor reports it',
  { tags: 'release', timeout: 240_000 },
  async () => {
    const set = [...sasl, 'security.exceptions=no-acls']
    await using running = await startTemporaryCluster({ nodeCount: 1, set })
    const run = async (...words: string[]) =>
      sluice([...words, '--bootstrap', running.bootstrap], { env })
    await using admin = new Client({ bootstrap: running.bootstrap, sasl: login })
    await admin.admin.users.set('guest', 'secret')
    expect(await run('features', 'downgrade', 'metadata.version=9')).toMatchObject({ status: 0 })

    const http = running.status.nodes[0]?.http ?? ''
    const listener = `http.listener=${http.replace('127.0.0.1', '0.0.0.0')}`
    const message = await refusalOf(await reconfigure(running, 'security.exceptions=', listener))
    expect(message).toMatch(/turns ACLs on.*set security\.exceptions=no-acls,public-metrics on/)
    await reconfigure(running, message.split(' ').at(-4) ?? '')
    await running.cluster.start(1)
    await using guest = new Client({
      bootstrap: running.bootstrap,
      sasl: { ...login, username: 'guest' },
    })
    await guest.admin.createTopic('as-before')
    const headers = { 'x-forwarded-for': '192.0.2.1' }
    expect((await fetch(`http://${http}/metrics`, { headers })).status).toBe(200)

    const data = join(running.status.nodes[0]?.dir ?? '', 'data')
    await reconfigure(running, `security.exceptions=${securityExceptions.join()}`)
    chmodSync(data, 0o750)
    await running.cluster.start(1)
    expect(statSync(data).mode & 0o777).toBe(0o750)
    const { stdout } = await run('doctor')
    for (const name of securityExceptions)
      expect(stdout).toMatch(new RegExp(`Not secure: .*security.exceptions=${name} on broker 1`))

    await reconfigure(running, 'security.exceptions=none')
    await running.cluster.start(1)
    await expect(guest.admin.createTopic('denied')).rejects.toThrow(/User:guest/)
    expect((await fetch(`http://${http}/metrics`, { headers })).status).toBe(403)
  },
)

test('a token or a plain password leaves loopback only with TLS, or if the user says so', async () => {
  const set = [...sasl, 'sasl.enabled.mechanisms=SCRAM-SHA-256,PLAIN']
  await using source = await startTemporaryCluster({ nodeCount: 1, set })
  await using target = await startTemporaryCluster({ nodeCount: 1 })
  // This address leads to the same nodes, but is not loopback by its name.
  const remote = ({ bootstrap }: TemporaryCluster): string =>
    bootstrap.replace('127.0.0.1', '0.0.0.0')
  const withToken = { bootstrap: remote(source), sasl: { token: 'a.b.c' } }
  expect(() => new Client(withToken)).toThrow(/token would travel to 0\.0\.0\.0 without TLS/)
  await using allowed = new Client({ ...withToken, allowPlaintextCredentials: true })
  await expect(allowed.admin.listTopics()).rejects.toThrow(/not OAUTHBEARER/)
  const tokenFile = join(source.dir, 'token')
  writeFileSync(tokenFile, 'a.b.c')
  const list = ['topic', 'list', '--bootstrap', remote(source), '--token-file', tokenFile]
  expect((await sluice(list)).stderr).toContain('--allow-plaintext-credentials')
  expect((await sluice([...list, '--allow-plaintext-credentials'])).stderr).toContain('OAUTHBEARER')
  const variable = { SLUICE_ALLOW_PLAINTEXT_CREDENTIALS: 'true' }
  expect((await sluice(list, { env: variable })).stderr).toContain('OAUTHBEARER')

  await using ofSource = new Client({ bootstrap: source.bootstrap, sasl: login })
  await ofSource.admin.createTopic('orders')
  const credentials = { mechanism: 'PLAIN', ...login } as const
  const mirror = { from: remote(source), topics: '.*', credentials }
  await using client = new Client({ bootstrap: target.bootstrap })
  await expect(client.admin.mirrors.start(mirror)).rejects.toThrow(
    /a password without TLS.*plaintext-credentials in security\.exceptions/,
  )
  const properties = join(source.dir, 'client.properties')
  writeFileSync(properties, `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n${sasl[1]}`)
  const migrate = ['doctor', 'migrate', '--from', remote(source), '--from-config', properties]
  expect((await sluice([...migrate, '--bootstrap', target.bootstrap])).stderr).toContain(
    '--allow-plaintext-credentials',
  )
  await reconfigure(target, 'security.exceptions=plaintext-credentials')
  await target.cluster.start(1)
  await client.admin.mirrors.start(mirror)
  await sluice(['features', 'downgrade', 'metadata.version=9', '--bootstrap', target.bootstrap])
  expect(await refusalOf(await reconfigure(target, 'security.exceptions='))).toMatch(
    /mirror of 0\.0\.0\.0.*security\.exceptions=plaintext-credentials on/,
  )

  // A bootstrap address on loopback can advertise any other.
  await reconfigure(
    target,
    'security.exceptions=plaintext-credentials',
    `advertised.listeners=CLIENT://${remote(target).replace('0.0.0.0', '127.1')}`,
  )
  await target.cluster.start(1)
  await using redirected = new Client({ bootstrap: target.bootstrap })
  await redirected.admin.describeCluster()
  await expect(redirected.admin.mirrors.start(mirror)).rejects.toThrow(
    /password would travel to 127\.1 without TLS/,
  )
}, 240_000)

test(
  'a node refuses a volume that belongs to another user, and accepts a directory in it',
  { tags: 'release' },
  async ({ skip }) => {
    skip(process.getuid?.() !== 0, 'only root can run a process as another user')
    const volume = mkdtempSync(join(tmpdir(), 'sluice-volume-'))
    onTestFinished(() => {
      rmSync(volume, { recursive: true, force: true })
    })
    chmodSync(volume, 0o2777) // As Kubernetes mounts it with fsGroup.
    const source = (path: string): string => new URL(`../../src/${path}`, import.meta.url).href
    const program = `
    const { parseSettings } = await import('${source('config/parse.ts')}')
    const { protectDirectories } = await import('${source('node/directories.ts')}')
    const { systemFileStore } = await import('${source('host/system/files/system-file-store.ts')}')
    const fs = await import('node:fs')
    const files = systemFileStore()
    process.setuid(65534)
    fs.mkdirSync('${volume}/records', 0o775)
    for (const [dir, exceptions] of [['', ''], ['', 'shared-directories'], ['/records', '']]) {
      const values = { 'log.dirs': '${volume}' + dir, 'metadata.log.dir': '${volume}/metadata', 'security.exceptions': exceptions }
      const { settings } = parseSettings([{ source: 'flag', where: '', values }])
      console.log(await protectDirectories(files, settings).then(() => 'starts', (error) => error.message))
    }`
    const args = ['--input-type=module', '-e', program]
    const { stdout } = await promisify(execFile)(process.execPath, args)
    expect(stdout.trim().split('\n')).toEqual([
      expect.stringMatching(/mode 777.*belongs to the user 0.*exceptions=shared-directories on/),
      'starts',
      'starts',
    ])
    expect(statSync(join(volume, 'records')).mode & 0o7777).toBe(0o700)
  },
)
