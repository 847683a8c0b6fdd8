/** A mirror's referenced credentials stay out of the metadata log, and the files that may hold secrets are private. */
// @module-tag release
import { chmodSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { TestCa } from '../processes/certificates.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'

const password = 'MARKED secret'

test('brokers resolve a referenced password and TLS key, store neither, and keep their metadata private', async () => {
  using authority = new TestCa()
  const own = authority.issue('client', { subject: '/CN=client' })
  const passwordFile = join(authority.dir, 'password')
  writeFileSync(passwordFile, `${password}\n`)
  await using source = await startTemporaryCluster({
    nodeCount: 1,
    set: [
      'listener.security.protocol.map=CLIENT:SASL_SSL,CONTROLLER:SASL_SSL',
      `ssl.keystore.location=${authority.issue('node', { subject: '/CN=node' })}`,
      `ssl.truststore.location=${authority.file}`,
      'ssl.client.auth=required',
      `sasl.jaas.config=ScramLoginModule required username="admin" password="${password}";`,
    ],
  })
  const set = [`mirror.secrets.allowed.paths=${authority.dir}`]
  await using target = await startTemporaryCluster({ nodeCount: 1, set })
  const tls = { ca: authority.text, cert: readFileSync(own) }
  await using there = new Client({
    bootstrap: source.bootstrap,
    tls,
    sasl: { username: 'admin', password },
  })
  await there.admin.createTopic('orders')
  const config = join(authority.dir, 'client.properties')
  const start = async (username: string, reference: string) => {
    const lines = [
      'security.protocol=SASL_SSL',
      `ssl.truststore.location=${authority.file}`,
      `ssl.keystore.certificate.chain=\${file:${own}}`,
      `ssl.keystore.key=\${file:${own}}`,
      'sasl.mechanism=SCRAM-SHA-512',
      `sasl.jaas.config=ScramLoginModule required username="${username}" password="${reference}";`,
    ]
    writeFileSync(config, lines.join('\n'))
    const from = ['--from', source.bootstrap, '--from-config', config]
    return sluice([
      'mirror',
      'start',
      ...from,
      '--topics',
      'orders',
      '--bootstrap',
      target.bootstrap,
    ])
  }
  const reference = `\${file:${passwordFile}}`
  const node = join(target.dir, 'node-1')
  const [properties, metadata] = [join(node, 'node.properties'), join(node, 'metadata')]
  expect((await start('admin', `\${file:${properties}}`)).stderr).toContain(
    'mirror.secrets.allowed.paths',
  )
  expect((await start(reference, reference)).stderr).toContain('cannot be a secret reference')
  const started = await start('admin', reference)
  expect([started.stdout, started.stderr]).toEqual([
    expect.stringContaining(': orders.'),
    expect.not.stringContaining('clear text'),
  ])

  const paths = (): readonly string[] => [
    properties,
    metadata,
    ...readdirSync(metadata, { recursive: true, encoding: 'utf8' }).map((name) =>
      join(metadata, name),
    ),
  ]
  const exposed = (): readonly string[] =>
    paths().filter((path) => (statSync(path).mode & 0o077) !== 0)
  expect(exposed()).toEqual([])
  await sluice(['cluster', 'down', '--dir', target.dir])
  const files = paths().filter((path) => statSync(path).isFile())
  const stored = [...files, join(node, 'node.log')]
    .map((path) => readFileSync(path, 'latin1'))
    .join()
  const held = [reference, password, 'PRIVATE KEY'].filter((text) => stored.includes(text))
  expect(held).toEqual([reference])

  // Restore the file modes that older releases used.
  for (const path of paths()) chmodSync(path, files.includes(path) ? 0o644 : 0o755)
  expect((await sluice(['cluster', 'up', '--dir', target.dir])).status).toBe(0)
  expect(exposed()).toEqual([])
}, 240_000)
