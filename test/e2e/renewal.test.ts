/** Changes of certificates and of the nodes' user in running clusters, where open connections would hide a mistake. */
// @module-tag release
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { issueCertificate } from '../../src/host/tls/issue.ts'
import { TestCa } from '../processes/certificates.ts'
import { sluice } from '../processes/command.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../processes/temporary-cluster.ts'

const polling = { timeout: 90_000, interval: 1000 }

/** Restarts a node, with more lines in its configuration. */
async function restart({ dir }: TemporaryCluster, id: number, ...lines: readonly string[]) {
  await sluice(['cluster', 'stop', String(id), '--dir', dir])
  const path = join(dir, `node-${id}`, 'node.properties')
  const keys = lines.map((line) => line.split('=')[0])
  const kept = readFileSync(path, 'utf8')
    .split('\n')
    .filter((line) => !keys.includes(line.split('=')[0]))
  writeFileSync(path, [...kept, ...lines, ''].join('\n'))
  return sluice(['cluster', 'start', String(id), '--dir', dir], { limitMs: 120_000 })
}

test('nodes hold back certificates that their peers would reject, and doctor names each problem', async () => {
  using ca = new TestCa()
  using nextCa = new TestCa('next authority')
  const subject = '/CN=node'
  const [keystore, truststore, own] = ['keystore', 'truststore', 'own'].map((name) =>
    join(ca.dir, name),
  )
  const both = join(ca.dir, 'both')
  writeFileSync(both, ca.text + nextCa.text)
  copyFileSync(ca.issue('node', { subject, days: 90 }), keystore)
  copyFileSync(keystore, own)
  copyFileSync(ca.file, truststore)
  await using running = await startTemporaryCluster({
    set: [
      longFetchTimeout,
      'listener.security.protocol.map=CLIENT:SSL,CONTROLLER:SSL',
      `ssl.keystore.location=${keystore}`,
      `ssl.truststore.location=${truststore}`,
      'listener.name.controller.ssl.client.auth=required',
    ],
  })
  const { bootstrap } = running
  const doctor = async (): Promise<string> =>
    (await sluice(['doctor', '--bootstrap', bootstrap, '--tls-ca', both])).stdout.replaceAll(
      /\s+/g,
      ' ',
    )
  const trouble = /rejected its changed|cannot open new connections/

  const extensions = ['extendedKeyUsage=serverAuth']
  copyFileSync(ca.issue('node', { subject, extensions }), keystore)
  await expect
    .poll(doctor, polling)
    .toMatch(/Node 1, 2, 3 rejected its changed certificate files.*clientAuth/)
  // The other two elect a leader and replicate over new connections.
  const refused = await restart(running, 1)
  expect([refused.status === 0, refused.stderr]).toEqual([
    false,
    expect.stringContaining('must include clientAuth'),
  ])
  await using client = new Client({ bootstrap, tls: { ca: ca.text } })
  await client.admin.createTopic('orders', { partitions: 2, replicationFactor: 2 })
  await using producer = client.producer()
  await producer.send('orders', { value: 'after the restart' })
  copyFileSync(own, keystore)

  // Only node 1 trusts the next CA, so its handshake with itself passes.
  const files = [`ssl.keystore.location=${own}`, `ssl.truststore.location=${both}`]
  expect(await restart(running, 1, ...files)).toMatchObject({ status: 0 })
  copyFileSync(nextCa.issue('node', { subject }), own)
  await expect
    .poll(doctor, polling)
    .toMatch(/Node 1 rejected its changed.*With node [23]: .*may not trust/)
  copyFileSync(both, truststore)
  await expect.poll(doctor, polling).not.toMatch(trouble)

  // Node 1 now has a certificate from the next CA, which the others must keep.
  copyFileSync(ca.file, truststore)
  await expect
    .poll(doctor, polling)
    .toMatch(/Node 2, 3 rejected its changed.*With node 1: .*untrusted CA/)
}, 400_000)

test('doctor names the problems of dedicated controllers, and a handshake that fails without a change', async () => {
  using ca = new TestCa()
  const keystore = ca.issue('quorum', { subject: '/CN=quorum' })
  await using running = await startTemporaryCluster({
    nodeCount: 1,
    isSplit: true,
    set: [
      'listener.security.protocol.map=CLIENT:PLAINTEXT,CONTROLLER:SSL',
      `ssl.keystore.location=${keystore}`,
      `ssl.truststore.location=${ca.file}`,
    ],
  })
  const doctor = async (): Promise<string> =>
    (await sluice(['doctor', '--bootstrap', running.bootstrap])).stdout.replaceAll(/\s+/g, ' ')
  ca.issue('quorum', { subject: '/CN=quorum', hosts: 'DNS:elsewhere' })
  await expect
    .poll(doctor, polling)
    .toMatch(/Node 2 rejected its changed certificate files.*host name/)

  const authority = { certificate: ca.text, key: readFileSync(join(ca.dir, 'ca.key'), 'utf8') }
  const spec = { name: 'brief', hosts: ['127.0.0.1'], nowMs: Date.now(), validMs: 15_000 }
  writeFileSync(keystore, Object.values(issueCertificate(authority, spec)).join(''))
  await expect
    .poll(doctor, polling)
    .toMatch(/Node 1 cannot open new connections to node 2.*has expired/)
  ca.issue('quorum', { subject: '/CN=quorum' })
  await expect.poll(doctor, polling).not.toMatch(/rejected its changed|cannot open new connections/)
}, 400_000)

test('a user that only some nodes authenticate as cannot be changed or removed', async () => {
  const jaas = (name: string, password = name): string =>
    `sasl.jaas.config=ScramLoginModule required username="${name}" password="${password}";`
  await using running = await startTemporaryCluster({
    set: [
      longFetchTimeout,
      'listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
      'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users=User:old;User:new;User:operator',
      jaas('old'),
    ],
  })
  const { bootstrap } = running
  const as = (username: string): Client =>
    new Client({ bootstrap, sasl: { username, password: username } })
  await using first = as('old')
  for (const name of ['operator', 'new', 'old']) await first.admin.users.set(name, name)
  await using operator = as('operator')
  const { users } = operator.admin
  expect(await restart(running, 3, jaas('new'))).toMatchObject({ status: 0 })
  await expect(users.remove('old')).rejects.toThrow('Node 1, 2 authenticates as old')
  await expect(users.set('new', 'other')).rejects.toThrow('Node 3 authenticates as new')
  await users.set('billing', 'secret')
  for (const id of [1, 2])
    expect(await restart(running, id, jaas('new'))).toMatchObject({ status: 0 })
  await users.remove('old')
}, 400_000)
