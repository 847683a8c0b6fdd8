/** Responses to a user with few ACLs name only the resources that the user may describe. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { waitForMetadata } from '../processes/wait-for-metadata.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'

const password = 'test password'

let running: TemporaryCluster
let root: Client
let ann: Client

beforeAll(async () => {
  running = await startTemporaryCluster({
    nodeCount: 1,
    set: [
      'listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
      `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="${password}";`,
      'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users=User:admin',
      'offsets.topic.num.partitions=1',
    ],
  })
  const { bootstrap } = running
  root = new Client({ bootstrap, sasl: { username: 'admin', password } })
  for (const name of ['orders', 'payroll'])
    await root.admin.createTopic(name, { partitions: 1, config: { 'retention.ms': '86400000' } })
  await root.admin.users.set('ann', password)
  const principal = 'User:ann'
  await root.admin.acls.add([
    { principal, resourceType: 'topic', name: 'orders', operation: 'delete' },
    { principal, resourceType: 'group', name: '*', operation: 'describe' },
  ])
  await waitForMetadata(root)
  ann = new Client({ bootstrap, sasl: { username: 'ann', password } })
})

afterAll(async () => {
  await Promise.all([root.close(), ann.close()])
  await running[Symbol.asyncDispose]()
})

test('the history of a group names only topics that the caller may describe', async () => {
  async function history(client: Client, name: string): Promise<string> {
    return JSON.stringify(await client.admin.explain({ type: 'group', name }))
  }
  for (const topic of ['orders', 'payroll']) {
    await root.producer().send(topic, { value: 'v' })
    const consumer = root.consumer({ group: `of-${topic.charAt(0)}`, from: 'earliest' })
    await consumer.subscribe(topic).next()
    await consumer.close()
  }
  await expect
    .poll(async () => history(root, 'of-p'), { timeout: 30_000 })
    .toMatch(/reads payroll-0.*\(payroll-0\) is no longer a member/)
  expect(await history(ann, 'of-o')).toContain('reads orders-0')
  const redacted = await history(ann, 'of-p')
  expect(redacted).not.toContain('payroll')
  expect(redacted).toMatch(/joined.*reads 1 partition.*is no longer a member/)
})

test('SCHEMA_IS_REFERENCED names the referencing subject only to an operator', async () => {
  const { schemas } = root.admin
  const text = '{"type":"record","name":"Order","fields":[]}'
  await schemas.register('orders-value', { type: 'AVRO', text })
  await schemas.register('payroll-value', {
    type: 'AVRO',
    text: '{"type":"record","name":"Pay","fields":[{"name":"order","type":"Order"}]}',
    references: [{ name: 'Order', subject: 'orders-value', version: 1 }],
  })
  await expect(schemas.delete('orders-value')).rejects.toThrow('payroll-value')
  const deleting = ann.admin.schemas.delete('orders-value')
  await expect(deleting).rejects.toMatchObject({ code: 'SCHEMA_IS_REFERENCED' })
  await expect(deleting).rejects.not.toThrow('payroll')
})

test('topic describe lists configuration overrides, and omits them without describe-configs', async () => {
  async function describeAs(user: string): ReturnType<typeof sluice> {
    const args = ['topic', 'describe', 'orders', '--bootstrap', running.bootstrap, '--user', user]
    return sluice(args, { env: { SLUICE_PASSWORD: password } })
  }
  expect((await describeAs('admin')).stdout).toMatch(/^orders +retention\.ms +86400000$/m)
  const { status, stdout } = await describeAs('ann')
  expect(status).toBe(0)
  expect(stdout).toMatch(/^TOPIC +PARTITION .*\norders +0 .*\n$/)
})
