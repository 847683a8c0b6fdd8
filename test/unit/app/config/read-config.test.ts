/** Tests configuration files as users and editors save them. Each is read as intended, or rejected with the reason. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { type LoadedConfig, readConfig } from '../../../../src/app/config/read-config.ts'

const scratch = mkdtempSync(join(tmpdir(), 'sluice-config-'))

afterAll(() => {
  rmSync(scratch, { recursive: true, force: true })
})

async function read(content: string | Uint8Array, name = 'node.properties'): Promise<LoadedConfig> {
  const file = join(scratch, name)
  writeFileSync(file, content)
  return readConfig({ file })
}

const expected = { 'node.id': 7, 'broker.rack': 'zürich', 'log.dirs': ['/data/a', '/data/b'] }

test('byte-order marks, line endings and quotes do not change the settings', async () => {
  const lines = ['node.id=7', 'broker.rack=zürich', 'log.dirs=/data/a,/data/b', '']
  const quoted = ['node.id="7"', 'broker.rack = "zürich"', "log.dirs='/data/a', '/data/b'"]
  const wide = Buffer.from(`\uFEFF${lines.join('\r\n')}`, 'utf16le')
  const contents = [lines.join('\n'), lines.join('\r\n'), lines.join('\r'), quoted.join('\n')]
  for (const content of [
    ...contents,
    `\uFEFF${lines.join('\n')}`,
    wide,
    Buffer.from(wide).swap16(),
  ])
    expect((await read(content)).settings).toMatchObject(expected)
  await expect(read(wide.subarray(2))).rejects.toThrow('save it as UTF-8')
  await expect(read(Buffer.from(lines.join('\n'), 'latin1'))).rejects.toThrow('save it as UTF-8')
})

test('an unusable advertised address causes a warning', async () => {
  const advertised = 'CLIENT://0.0.0.0:7092,OTHER://a:1,CONTROLLER://b:7093'
  const listeners = 'CLIENT://0.0.0.0:7092,CONTROLLER://0.0.0.0:7093'
  const { remarks } = await read(`listeners=${listeners}\nadvertised.listeners=${advertised}\n`)
  expect(remarks).toEqual([
    expect.stringMatching(
      /advertised\.listeners contains CLIENT:\/\/0\.0\.0\.0:7092, which is not a routable address/,
    ),
    expect.stringMatching(/an address for OTHER, which is not among listeners/),
  ])
})

test('YAML keeps values as they are written', async () => {
  const yaml = 'node.id: 7\nbroker:\n  rack: zürich\nlog.dirs: [/data/a, "/data/b"]\n'
  for (const name of ['node.yaml', 'node.YML'])
    for (const end of ['\n', '\r\n', '\r'])
      expect((await read(`# A node\n${yaml}`.replaceAll('\n', end), name)).settings).toMatchObject(
        expected,
      )
  const racks = { '007': '007', '1e3': '1e3', on: 'on', '"12"': '12', '': '' }
  for (const [written, rack] of Object.entries(racks))
    expect((await read(`broker.rack: ${written}`, 'a.yaml')).settings['broker.rack']).toBe(rack)
})

test('an invalid file is rejected with the reason', async () => {
  await expect(read('a: &a {b: *a}', 'loop.yaml')).rejects.toThrow('nested in itself')
  await expect(read('node.id=7', 'not.yaml')).rejects.toThrow('not a YAML mapping')
  const twice = 'node.id: 1\nbroker: { rack: a }\nnode.id: 2\n'
  await expect(read(twice, 'twice.yaml')).rejects.toThrow('duplicate key node.id')
  await expect(read('log.dirs: [{a: b}]', 'x.yaml')).rejects.toThrow('must be a list of strings')
  await expect(read(`x=${'a'.repeat(300_000)}`)).rejects.toThrow('exceeds the size limit')
  await expect(read('Node.Id=7')).rejects.toThrow('did you mean node.id?')
})

test('a file without settings causes a warning', async () => {
  expect((await read('')).remarks).toEqual([
    `The file ${join(scratch, 'node.properties')} contains no settings.`,
  ])
  expect((await read('# node.id=1\n', 'a.yaml')).remarks).toHaveLength(1)
})

test('settings that Kafka derives from its listeners are derived in the same way', async () => {
  const kafka = [
    'node.id=1',
    'controller.quorum.voters=1@one:9093,2@two:9093',
    'listeners=PLAINTEXT://:9092,CONTROLLER://:9093',
    'advertised.listeners=PLAINTEXT://one:9092',
    'listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL',
  ].join('\n')
  expect((await read(kafka)).settings).toMatchObject({
    'inter.broker.listener.name': 'PLAINTEXT',
    'advertised.listeners': ['PLAINTEXT://one:9092', 'CONTROLLER://one:9093'],
  })
})

test.each([
  ['', 'inside'],
  ['inter.broker.listener.name=CLIENT', 'client'],
  ['security.inter.broker.protocol=Client', 'client'],
])(
  'with lowercase listener names and "%s", the inter-broker listener is %s',
  async (line, name) => {
    const lines = [
      'listeners=inside://h:1,client://:2,controller://h:3',
      'advertised.listeners=CLIENT://a:2',
    ]
    const { settings, remarks } = await read([...lines, line].join('\n'))
    expect(remarks.join()).not.toContain('not among listeners')
    expect(settings).toMatchObject({
      'inter.broker.listener.name': name,
      'controller.listener.names': ['controller'],
    })
  },
)

test.each(['constructor', '__proto__', 'toString', 'listener.name.client.constructor'])(
  '%s is rejected like any unknown key',
  async (key) => {
    const rejection = { code: 'INVALID_CONFIG' }
    await expect(read(`${key}=1`)).rejects.toMatchObject(rejection)
    await expect(read(`${key}: 1`, 'node.yaml')).rejects.toMatchObject(rejection)
    await expect(readConfig({ set: [`${key}=1`] })).rejects.toMatchObject(rejection)
  },
)

test.each([
  [String.raw`mark\users`, 1],
  [String.raw`mark\u12`, 1],
  [String.raw`mark\\\users`, 1],
  [String.raw`mark\\users`, 0],
  [String.raw`mark\u0041`, 0],
])(
  'an escape that Java rejects causes a warning that omits the value: %s',
  async (value, count) => {
    const { remarks } = await read(`# \\user\nbroker.rack=${value}\n`)
    expect(remarks.filter((one) => /^broker\.rack .* four hex digits/.test(one))).toHaveLength(
      count,
    )
    expect(remarks.join()).not.toContain('mark')
  },
)

test.each(['SLUICE_TOKEN_FILE', 'SLUICE_TLS_KEY_PASSWORD'])(
  'a node ignores the client variable %s',
  async (name) => {
    vi.stubEnv(name, 'value')
    onTestFinished(() => {
      vi.unstubAllEnvs()
    })
    expect((await readConfig({})).remarks.join('\n')).not.toContain(name)
  },
)

test('a key that is set twice, in one file or in two, takes its last value with a warning', async () => {
  for (const [content, name] of [
    ['broker.rack=a\nbroker.rack b', 'twice.properties'],
    ['broker.rack: a\nbroker:\n  rack: b', 'twice.yaml'],
  ] as const) {
    const { settings, remarks } = await read(content, name)
    expect(settings['broker.rack']).toBe('b')
    expect(remarks).toEqual([expect.stringContaining('broker.rack is set more than once in')])
  }
  const [first, second] = [join(scratch, 'first.properties'), join(scratch, 'second.yaml')]
  writeFileSync(first, 'node.id=7\nbroker.rack=a')
  writeFileSync(second, 'broker.rack: b')
  expect(await readConfig({ file: [first, second] })).toMatchObject({
    settings: { 'node.id': 7, 'broker.rack': 'b' },
    remarks: [`broker.rack in ${first} is overridden by ${second}.`],
  })
  await expect(read('node.id: 1\n---\nbroker.rack: a', 'a.yaml')).rejects.toThrow(
    'several documents',
  )
})
