/** Tests how listeners and advertised addresses are derived from a node's settings. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { addressText, parseAddresses } from '../../../src/client/core/address.ts'
import { settingOfListener } from '../../../src/config/settings/listener-settings.ts'
import { parseSettings } from '../../../src/config/parse.ts'
import { type Settings } from '../../../src/config/settings.ts'
import { advertise, planListeners, rolesOf } from '../../../src/node/listeners/listener-plan.ts'

function settingsWith(values: Readonly<Record<string, string>>): Settings {
  const parsed = parseSettings([{ source: 'file', where: 'a test', values }])
  if (!parsed.ok) throw new Error(parsed.message)
  return parsed.settings
}

test('a node opens the listeners of its roles and no others', () => {
  const names = (roles: string): readonly string[] => {
    const values = { 'process.roles': roles }
    return planListeners(settingsWith(values)).map(({ endpoint }) => endpoint.listener)
  }
  expect(names('broker,controller')).toEqual(['CLIENT', 'CONTROLLER'])
  expect(names('broker')).toEqual(['CLIENT'])
  expect(names('controller')).toEqual(['CONTROLLER'])
})

test('a listener advertises its bound port, or its configured address', () => {
  const plain = settingsWith({ listeners: 'CLIENT://[::1]:0,CONTROLLER://h:7093' })
  const [client] = planListeners(plain)
  const bound = { listener: 'CLIENT', host: '::1', port: 4444 }
  expect(client && advertise(client, bound)).toEqual(bound)
  const advertised = settingsWith({
    listeners: 'CLIENT://0.0.0.0:0,CONTROLLER://h:7093',
    'advertised.listeners': 'CLIENT://me.example:0',
  })
  const [outside] = planListeners(advertised)
  expect(outside && advertise(outside, bound)).toEqual({ ...bound, host: 'me.example' })
})

test('settings may spell a listener name in any case, and it is advertised as spelled in listeners', async () => {
  const spelt = (name: string): fc.Arbitrary<string> => fc.mixedCase(fc.constant(name))
  const names = fc.tuple(spelt('inside'), spelt('quorum'))
  await fc.assert(
    fc.property(
      fc.tuple(names, names, names, names, names),
      ([own, advertised, mapped, named, keyed]) => {
        const settings = settingsWith({
          listeners: `${own[0]}://:1,${own[1]}://:2`,
          'advertised.listeners': `${advertised[0]}://a:1,${advertised[1]}://b:2`,
          'listener.security.protocol.map': `${mapped[0]}:SSL,${mapped[1]}:SASL_SSL`,
          'inter.broker.listener.name': named[0],
          'controller.listener.names': named[1],
          [`listener.name.${keyed[0]}.ssl.client.auth`]: 'required',
        })
        expect(planListeners(settings)).toMatchObject([
          { role: 'broker', protocol: 'SSL', advertised: { listener: own[0], host: 'a' } },
          { role: 'controller', protocol: 'SASL_SSL', advertised: { listener: own[1], host: 'b' } },
        ])
        expect(settingOfListener(settings, own[0], 'ssl.client.auth')).toBe('required')
      },
    ),
  )
})

const brokerOnly = { 'process.roles': 'broker' }

test.each([
  ['CLIENT,client,CONTROLLER', {}, 'broker,broker,controller'],
  ['client,CLIENT,CONTROLLER', {}, 'broker,broker,controller'],
  ['CLIENT,controller,CONTROLLER', {}, 'broker,broker,controller'],
  ['CLIENT,controller', brokerOnly, 'broker,broker'],
  [
    'CLIENT,controller',
    { ...brokerOnly, 'controller.listener.names': 'CONTROLLER' },
    'broker,broker',
  ],
  ['CLIENT,a,B', { 'controller.listener.names': 'A,B' }, 'broker,broker,controller'],
])('listeners %s with %j are all opened, for roles %s, with a warning', (names, more, roles) => {
  const listeners = names.replaceAll(/\w+/g, '$&://h:0')
  const values = { listeners, ...more }
  const planned = planListeners(settingsWith(values))
  expect(planned.map(({ endpoint }) => endpoint.listener).join()).toBe(names)
  expect(planned.map(({ role }) => role).join()).toBe(roles)
  expect(parseSettings([{ source: 'file', where: 'a test', values }])).toMatchObject({
    warnings: [expect.stringContaining('differ only in case')],
  })
})

test.each([
  ['CLIENT://h:1', ['exact']],
  ['client://h:1,CLIENT://h:2', ['small', 'exact']],
])(
  'of two advertised addresses, each listener in %s gets the one with the same case',
  (own, hosts) => {
    const settings = settingsWith({
      ...brokerOnly,
      listeners: own,
      'advertised.listeners': 'client://small:1,CLIENT://exact:2',
    })
    expect(planListeners(settings).map(({ advertised }) => advertised?.host)).toEqual(hosts)
    expect(settings['inter.broker.listener.name']).toBe('CLIENT')
  },
)

test.each([
  ['CLIENT,client', { Client: 'required' }, 'required,required'],
  ['A-B', { a_b: 'required' }, 'required'],
  ['A-B,A_B', { 'a-b': 'required', a_b: 'none' }, 'required,none'],
  ['A-B,A_B', { a_b: 'none' }, 'requested,none'],
])('listeners %s with ssl.client.auth overrides %j get %s', (names, own, expected) => {
  const keyed = Object.entries(own).map(
    ([name, value]) => [`listener.name.${name}.ssl.client.auth`, value] as const,
  )
  const settings = settingsWith({
    listeners: names.replaceAll(/[\w-]+/g, '$&://h:0'),
    'ssl.client.auth': 'requested',
    ...Object.fromEntries(keyed),
  })
  const found = names.split(',').map((name) => settingOfListener(settings, name, 'ssl.client.auth'))
  expect(found.join()).toBe(expected)
})

test('invalid listeners are rejected with the reason', () => {
  const messageOf = (values: Readonly<Record<string, string>>): string => {
    try {
      planListeners(settingsWith(values))
      return 'fine'
    } catch (cause) {
      return String(cause)
    }
  }
  expect(messageOf({ listeners: 'CLIENT:7092' })).toContain('NAME://host:port')
  expect(messageOf({ listeners: 'CLIENT://h:70920,CONTROLLER://h:1' })).toContain(
    'NAME://host:port',
  )
  expect(messageOf({ listeners: 'CLIENT://h:1' })).toContain('controller role')
  expect(messageOf({ listeners: 'A://h:1,CONTROLLER://h:2' })).toContain('inter.broker.listener')
  expect(messageOf({ listeners: 'CLIENT://:1,CONTROLLER://h:2' })).toContain('advertised.listeners')
  expect(messageOf({ listeners: 'CLIENT://h:1,CLIENT://h:2,CONTROLLER://h:3' })).toContain('twice')
})

test('roles are broker, controller, or both', () => {
  expect(rolesOf(settingsWith({ 'process.roles': 'controller,broker' }))).toEqual([
    'broker',
    'controller',
  ])
  expect(() => rolesOf(settingsWith({ 'process.roles': 'janitor' }))).toThrow('process.roles')
})

test('any listener round-trips, and so does its address in a bootstrap list', async () => {
  const endpoint = fc.record({
    listener: fc.stringMatching(/^L[A-Z0-9_-]{0,8}$/),
    host: fc.oneof(fc.domain(), fc.ipV4(), fc.ipV6(), fc.constantFrom('fe80::1%eth0', 'my_host')),
    port: fc.integer({ min: 1, max: 65_535 }),
  })
  await fc.assert(
    fc.property(endpoint, ({ listener, host, port }) => {
      const address = addressText({ host, port })
      const text = `${listener}://${address}`
      const listeners = `${text}, CLIENT://h:1,CONTROLLER://h:2`
      const [planned] = planListeners(settingsWith({ listeners, 'advertised.listeners': text }))
      expect(planned).toMatchObject({
        endpoint: { listener, host, port },
        advertised: { listener, host, port },
      })
      expect(parseAddresses(`${address}, h:1`)).toMatchObject({
        addresses: [
          { host, port },
          { host: 'h', port: 1 },
        ],
      })
    }),
  )
})
