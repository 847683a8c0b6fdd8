/** No command or client reveals a password, key or token, even if the user passes it in the wrong place. */
import { inspect } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client, type SdkClientOptions } from '../../src/app/sdk/client.ts'
import { TestCluster } from '../../src/testkit/index.ts'
import { sluice } from '../processes/command.ts'

const secret = 'hUnTeR2x'
const key = `-----BEGIN PRIVATE KEY-----\n${secret}\n-----END PRIVATE KEY-----`
let cluster: TestCluster

beforeAll(async () => {
  cluster = await TestCluster.start({ brokers: 1, ports: 'auto' })
})

afterAll(async () => {
  await cluster.close()
})

const lines: readonly (readonly string[])[] = [
  ...[
    `user set ann ${secret}`,
    `topic list --password ${secret}`,
    `topic list --password=${secret}`,
    `topic list --password=it's${secret} --json`,
    `topic list --user ann:${secret}`,
    `topic list --token-file eyJhbGciOiJSUzI1NiJ9.${secret}.${secret}`,
    `topic list --bootstrap sasl://ann:${secret}@127.0.0.1`,
    `doctor connect ann:${secret}@127.0.0.1`,
    `mirror start --from sasl://ann:${secret}@127.0.0.1:1 --topics orders`,
    `config set cluster ssl.key.password=${secret}`,
    `config set cluster ssl.key.pasword=${secret}`,
    `config set broker 1 listener.name.client.sasl.jaas.config=${secret}`,
    `config show --set iceberg.warehouse.url=s3://ann:${secret}@bucket`,
    `table describe orders --catalog http://ann:${secret}@127.0.0.1/iceberg`,
    `config show --set sasl.jaas.confg=${secret}`,
    `format --standalone --add-scram SCRAM-SHA-256=[name=ann,pasword=${secret}]`,
    `format --standalone --add-scram SCRAM-SHA-1=[name=ann,password=${secret}]`,
  ].map((line) => line.split(' ')),
  ['topic', 'list', `--tls-key=${key}`],
]

test.each(lines.map((words) => [words.join(' ').split('\n')[0], words] as const))(
  'sluice %s',
  async (_, words) => {
    const { status, stdout, stderr } = await sluice(words, {
      env: { SLUICE_BOOTSTRAP: cluster.bootstrap },
    })
    expect(status).not.toBe(0)
    expect(stdout + stderr).not.toContain(secret)
  },
)

test('a stored password appears in no description of the cluster', async () => {
  const env = { SLUICE_BOOTSTRAP: cluster.bootstrap }
  await cluster.client().admin.users.set('ann', secret)
  for (const line of ['user list --json', 'metadata tree --json', 'why controller'])
    expect((await sluice(line.split(' '), { env })).stdout).not.toContain(secret)
})

test.each<readonly [string, unknown]>([
  ['a password', { sasl: { username: 'ann', password: secret } }],
  ['a token', { sasl: { token: secret } }],
  ['credentials without a username', { sasl: { password: secret } }],
  ['credentials as a string', { sasl: `ann:${secret}` }],
  ['a password as a top-level option', { password: secret }],
  ['an invalid key', { tls: { cert: key, key, passphrase: secret } }],
  ['a misspelt key option', { tls: { keys: key } }],
  ['credentials in the address', { bootstrap: `ann:${secret}@127.0.0.1` }],
])(
  'a client with %s does not reveal it when printed, in errors or in its log',
  async (_, given) => {
    const shown: unknown[] = []
    const log = (...words: readonly unknown[]): void => {
      shown.push(words)
    }
    const logger = { debug: log, info: log, warn: log, error: log }
    try {
      const options = { bootstrap: cluster.bootstrap, logger, ...(given as SdkClientOptions) }
      await using client = new Client(options)
      shown.push(client)
      await client.admin.listTopics({ timeoutMs: 500 })
    } catch (cause) {
      shown.push(cause)
    }
    expect(inspect(shown, { depth: 20, showHidden: true })).not.toContain(secret)
  },
)
