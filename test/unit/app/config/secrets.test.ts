/** Checks that no output contains a password or key, however malformed the secret is and however it was supplied. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { readConfig } from '../../../../src/app/config/read-config.ts'
import { declarationOf } from '../../../../src/config/parse.ts'
import { settings } from '../../../../src/config/settings.ts'
import { isSettingKey } from '../../../../src/config/settings/topic-settings.ts'
import { isSecret, displaySettingValue } from '../../../../src/config/value.ts'
import { systemClock } from '../../../../src/host/system/system-clock.ts'
import { openNodeTls } from '../../../../src/host/tls/node-tls.ts'
import { nodeSecurity } from '../../../../src/node/security/node-security.ts'
import { MetadataPublisher } from '../../../../src/cluster/raft/metadata-publisher.ts'
import { TestCa } from '../../../processes/certificates.ts'

const scratch = mkdtempSync(join(tmpdir(), 'sluice-secrets-'))
const authority = new TestCa()
const keystore = authority.issue('node', { subject: '/CN=node-1' })

afterAll(() => {
  rmSync(scratch, { recursive: true, force: true })
  authority[Symbol.dispose]()
})

const secret = 'hUnTeR2x'
const jaasPrefix =
  'org.apache.kafka.common.security.scram.ScramLoginModule required username="admin"'
const values = [
  secret,
  `"${secret}`,
  `${secret}=${secret}`,
  `a\n${secret}\n${secret}.${secret}/${secret}`,
  `-----BEGIN PRIVATE KEY-----\n${secret}\n-----END PRIVATE KEY-----`,
  `${jaasPrefix} password="${secret}";`,
  `${jaasPrefix} password="${secret}"${secret}";`,
]
const secured = {
  'listener.security.protocol.map': 'CLIENT:SASL_SSL,CONTROLLER:SASL_SSL',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
}
const keys = Object.keys(settings).filter(
  (key) => isSettingKey(key) && isSecret(declarationOf(key)),
)

/** Returns all user-visible output of a startup with these settings. */
async function startupOutput(input: {
  readonly file?: string
  readonly set?: readonly string[]
}): Promise<string> {
  const output: string[] = []
  const telemetry = { log: (...words: readonly unknown[]) => output.push(JSON.stringify(words)) }
  const clock = systemClock()
  try {
    const read = await readConfig(input)
    output.push(...read.remarks)
    output.push(
      ...read.sourced.map(({ key, value }) => displaySettingValue(declarationOf(key), value)),
    )
    const images = new MetadataPublisher()
    const parts = { settings: read.settings, images, isCaughtUp: () => true }
    for (const start of [
      () => nodeSecurity({ ...parts, ports: { clock, telemetry: undefined as never } }),
      () => openNodeTls(read.settings, { clock, telemetry }),
    ]) {
      try {
        start()
      } catch (cause) {
        output.push(String(cause))
      }
    }
  } catch (cause) {
    output.push(String(cause))
  }
  return output.join('\n')
}

test.each(keys)('%s', async (key) => {
  const others = { ...secured, 'ssl.keystore.location': keystore }
  const set = Object.entries(others).map((pair) => pair.join('='))
  for (const value of values) {
    expect(await startupOutput({ set: [...set, `${key}=${value}`] })).not.toContain(secret)
    // A value without a key, as after a quoting mistake in a shell.
    expect(await startupOutput({ set: [...set, value] })).not.toContain(secret)
    for (const [name, text] of [
      ['a.properties', `${key}=${value}`],
      ['a.yaml', `${key}: ${value}`],
      ['b.yaml', `${key}: |\n ${value}`],
    ] as const) {
      const file = join(scratch, name)
      writeFileSync(file, text)
      expect(await startupOutput({ file, set })).not.toContain(secret)
    }
  }
})

test('no setting reveals a password embedded in a URL', async () => {
  const addresses = Object.keys(settings).filter((key) => /url|endpoint|listener|servers/.test(key))
  expect(addresses).toContain('remote.log.storage.url')
  for (const key of addresses)
    for (const address of [`https://ann:${secret}@example.com/keys`, `s3://KEY:a/${secret}@bucket`])
      expect(await startupOutput({ set: [`${key}=${address}`] })).not.toContain(secret)
  const plain = 'https://example.com:8443/keys@v1'
  expect(await startupOutput({ set: [`sasl.oauthbearer.jwks.endpoint.url=${plain}`] })).toContain(
    plain,
  )
})
