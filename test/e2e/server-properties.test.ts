/** A node starts from the server.properties that ships with Kafka, and auto-creates topics if that file enables it. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { planNodes } from '../../src/app/local-cluster/plan.ts'
import { metadataApi } from '../../src/protocol/kafka/core/schemas/cluster.ts'
import { command } from '../processes/bundled.ts'
import { sluice, sluiceProcess } from '../processes/command.ts'
import { TestKafkaClient } from '../unit/protocol/kafka/test-kafka-client.ts'

const tempDir = mkdtempSync(join(tmpdir(), 'sluice-kafka-file-'))

afterAll(() => {
  rmSync(tempDir, { recursive: true, force: true })
})

test('Kafka’s server.properties, with the one line that its error names, starts a node that auto-creates topics', async () => {
  const [plan] = await planNodes({ nodeCount: 1, isSplit: false, ports: 'auto' })
  const { grpc = 0, quorum = 0, http = 0 } = plan?.ports ?? {}
  const config = join(tempDir, 'server.properties')
  writeFileSync(
    config,
    `# The settings of Kafka's own file for one node.
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@localhost:${quorum}
listeners=PLAINTEXT://:${grpc},CONTROLLER://:${quorum}
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:${grpc}
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs=${join(tempDir, 'kraft-combined-logs')}
num.partitions=1
num.recovery.threads.per.data.dir=1
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.flush.interval.messages=10000
log.retention.hours=168
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
auto.create.topics.enable=true
http.listener=127.0.0.1:${http}
`,
  )
  expect((await sluice(['format', '--config', config, '--standalone'])).status).toBe(0)
  // Kafka's file has no authentication, and binds to all interfaces.
  const refused = await sluiceProcess(['start', '--config', config])
  const [line = ''] = /security\.exceptions=\S+/.exec(refused.stderr) ?? []
  expect([refused.status, line]).toEqual([2, 'security.exceptions=anonymous-clients'])
  const node = spawn(process.execPath, [command, 'start', '--config', config, '--set', line])
  const exited = once(node, 'exit')
  onTestFinished(async () => {
    node.kill('SIGKILL')
    await exited
  })
  let log = ''
  node.stderr.on('data', (chunk: Buffer) => (log += chunk.toString()))
  await Promise.race([once(node.stdout, 'data'), exited])
  expect(log.match(/num\.io\.threads/g)).toHaveLength(1)

  const bootstrap = ['--bootstrap', `localhost:${grpc}`]
  const produced = await sluice(['produce', 'made-by-use', ...bootstrap], { input: 'a\n' })
  expect(produced.stderr).toMatch(/^1 acknowledged/m)
  expect((await sluice(['consume', 'made-by-use', ...bootstrap])).stdout).toBe('a\n')
  const rejected = await sluice(['consume', 'bad/name', ...bootstrap])
  expect(rejected).toMatchObject({ status: 1, stdout: '' })
  await using peer = await TestKafkaClient.connect(grpc)
  const topics = [{ name: 'looked-at', topicId: 'A'.repeat(22) }]
  const allowAutoTopicCreation = false
  peer.send(metadataApi, 9, 1, {
    topics,
    allowAutoTopicCreation,
    includeTopicAuthorizedOperations: false,
  })
  expect((await peer.read(metadataApi, 9)).topics).toMatchObject([{ errorCode: 3 }])
  expect((await sluice(['topic', 'list', ...bootstrap])).stdout).toBe('made-by-use\n')
})

test('format takes any valid listener name and several files, and start warns about backups without a store', async () => {
  const [listeners, paths] = [join(tempDir, 'listeners.properties'), join(tempDir, 'paths.yaml')]
  writeFileSync(
    listeners,
    'listeners=CLIENT://127.0.0.1:0,CTRL-1://127.0.0.1:0\ncontroller.listener.names=CTRL-1',
  )
  writeFileSync(paths, `log.dirs: ${join(tempDir, 'named', 'data')}\nhttp.listener: ''`)
  const run = async (...args: string[]) => sluice([...args, '-c', listeners, '-c', paths])
  expect(await run('format', '--standalone', '--initial-controllers', 'x')).toMatchObject({
    status: 2,
    stderr: expect.stringContaining('Use only one of them') as unknown,
  })
  expect(await run('format', '--standalone')).toMatchObject({
    status: 0,
    stdout: expect.stringContaining(join(tempDir, 'named', 'data')) as unknown,
  })
  const args = ['start', '-c', listeners, '-c', paths, '--set', 'backup.topics=.*']
  const node = spawn(process.execPath, [command, ...args])
  const exited = once(node, 'exit')
  onTestFinished(async () => {
    node.kill('SIGKILL')
    await exited
  })
  let log = ''
  node.stderr.on('data', (chunk: Buffer) => (log += chunk.toString()))
  expect(String(await Promise.race([once(node.stdout, 'data'), exited]))).toMatch(/^sluice ready/)
  expect(log).toContain('Setting backup.topics needs an object store')
})
