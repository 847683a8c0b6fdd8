/** Tests how `--from-config` reads a Kafka client properties file to connect to a source cluster. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { sourceAccessOf } from '../../../../../src/features/mirrors/cli/source-options.ts'
import { TestCa } from '../../../../processes/certificates.ts'

const dir = mkdtempSync(join(tmpdir(), 'sluice-source-'))

afterAll(() => {
  rmSync(dir, { recursive: true })
})

function accessOf(content: string | Uint8Array): unknown {
  const fromConfig = join(dir, 'client.properties')
  writeFileSync(fromConfig, content)
  return sourceAccessOf({ fromConfig: [fromConfig] }, { note: () => undefined })
}

const head = 'bootstrap.servers=a:9092,b:9092\nsecurity.protocol=SASL_PLAINTEXT\n'
const java = `${head}sasl.mechanism=PLAIN\nsasl.jaas.config=PlainLoginModule required username="ann" password="p;w";\n`

function oauthOf(option: string, line = ''): { readonly login: unknown; readonly notes: string[] } {
  const fromConfig = join(dir, 'oauth.properties')
  const jaas = `OAuthBearerLoginModule required clientId="a" clientSecret="hunter2" ${option};`
  const url = 'sasl.oauthbearer.token.endpoint.url=https://issuer.example'
  const lines = ['sasl.mechanism=OAUTHBEARER', url, `sasl.jaas.config=${jaas}`, line]
  writeFileSync(fromConfig, head + lines.join('\n'))
  const notes: string[] = []
  return {
    login: sourceAccessOf({ fromConfig: [fromConfig] }, { note: (note) => notes.push(note) }).login,
    notes,
  }
}

test.each([
  ['ssl.truststore.location="absent.pem"', /truststore .* is ignored. absent.pem cannot be read/],
  ['ssl.keystore.location="me.p12"', /^ssl.keystore.location in sasl.jaas.config is ignored/],
  ['scop="hunter2"', /^scop in sasl.jaas.config is ignored/],
])('an OAuth option that has no effect is named: %s', (option, expected) => {
  const { notes } = oauthOf(option)
  expect(notes).toEqual([expect.stringMatching(expected)])
  expect(notes.join()).not.toContain('hunter2')
})

test('SASL extensions and the CA of the token endpoint are read in the forms of Java and librdkafka', () => {
  using ca = new TestCa()
  const extensions = [
    { name: 'logicalCluster', value: 'lkc-1' },
    { name: 'pool', value: 'a=b' },
  ]
  for (const read of [
    oauthOf(
      `extension_logicalCluster="lkc-1" extension_pool='a=b' ssl.truststore.location="${ca.file}" ssl.truststore.type=PEM`,
    ),
    oauthOf(
      '',
      `sasl.oauthbearer.extensions=logicalCluster=lkc-1, pool=a=b\nhttps.ca.location=${ca.file}`,
    ),
  ])
    expect(read).toMatchObject({ login: { extensions, tokenCa: ca.text }, notes: [] })
  for (const option of ['extension_auth="a"', 'extension_a1="a"', 'extension_a=""'])
    expect(() => oauthOf(option)).toThrow(/SASL extension .* is invalid/)
})

test.each([
  ['a Java client', java],
  ['Windows', `\uFEFF${java.replaceAll('\n', '\r\n')}`],
  ['PowerShell', Buffer.from(`\uFEFF${java}`, 'utf16le')],
  [
    'people',
    java
      .replaceAll('\n', ' \n')
      .replace(' username', ' \\\n  username')
      .replace('SASL_PLAINTEXT', 'sasl_plaintext'),
  ],
  [
    'someone who adds protocols and omits ports',
    java.replace('a:9092,b:9092', 'SASL_PLAINTEXT://a:9092, b,'),
  ],
  [
    'someone who quotes each value',
    `${head}sasl.mechanisms=PLAIN\nsasl.username=ann\nsasl.password=p;w\n`.replaceAll(
      /=(.*)/g,
      '="$1"',
    ),
  ],
  ['someone who quotes each address', java.replace('a:9092,b:9092', '"a:9092", "b:9092"')],
  ['librdkafka', `${head}sasl.mechanisms=PLAIN\nsasl.username=ann\nsasl.password=p;w\n`],
])('client properties written by %s are parsed', (_, content) => {
  expect(accessOf(content)).toEqual({
    from: 'a:9092,b:9092',
    login: { mechanism: 'PLAIN', username: 'ann', password: 'p;w' },
  })
})

test.each([
  [
    java.replace('security.protocol', 'security.protocl'),
    /has no effect without security.protocol/,
  ],
  [java.replace(' password="p;w"', ''), /needs username and password/],
  [`${head}sasl.mechanism=PLAIN\nsasl.username=\nsasl.password=p`, /Neither may be empty/],
  [`${head}sasl.mechanism=AWS_MSK_IAM`, /cannot authenticate with AWS_MSK_IAM/],
  ['security.protocol=SSL', /Specify the source/],
])('properties that would not connect as intended are rejected', (content, expected) => {
  expect(() => accessOf(content)).toThrow(expected)
})

test('quotes are part of the password in a file that is valid for Kafka clients', () => {
  const content = `${head}sasl.mechanism=PLAIN\nsasl.username=ann\nsasl.password="p"`
  expect(accessOf(content)).toMatchObject({ login: { password: '"p"' } })
})
