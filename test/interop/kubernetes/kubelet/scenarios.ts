/** What an operator does with the chart. Each scenario has a namespace, and most run under load. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { connect } from 'node:tls'
import kafkajs from 'kafkajs'
import { Client } from '../../../../src/app/sdk/index.ts'
import { until } from '../../../chaos/until.ts'
import { s3Credentials, startS3Server } from '../../../processes/s3-server.ts'
import { type Installation, type Values } from './installation.ts'
import { Load } from './load.ts'

interface Quorum {
  readonly leaderId: number
  readonly voters: readonly { readonly id: number }[]
}

const stallMsMax = { rollout: 2000, deletion: 15_000 }
const admin = { username: 'admin', password: 'admin-secret' }
const secured = {
  tls: { enabled: true, secretName: 'nodes' },
  sasl: { enabled: true, secretName: 'admin' },
}

/** The address of the host in the pods' network. */
const hostAddress = '10.200.0.1'

export const scenarios = {
  restart,
  upgrade,
  repair,
  scale,
  controllers,
  secure,
  listeners,
  restore,
}

/** Measures a rolling restart and a deleted pod. It uses the plain manifest, which has the chart's defaults. */
async function restart(release: Installation): Promise<void> {
  await release.applyManifest()
  const access = await release.access()
  using load = new Load()
  await load.start(access)
  const untilLeading = async (pod: string): Promise<void> => {
    await release.untilReady(pod)
    await pause(35_000) // Until DNS has the new address, and the leaderships are back.
  }
  const rolloutMs = await load.measure('rolling restart', async () => {
    const uid = await release.uidOf('sluice-0')
    await release.kubectl('rollout restart statefulset/sluice')
    await release.untilReplaced('sluice-0', uid)
    await untilLeading('sluice-0')
  })
  const deletionMs = await load.measure('deleted pod', async () => {
    await release.kubectl('delete pod sluice-1 --force')
    await untilLeading('sluice-1')
  })
  await load.verify(access)
  assert(rolloutMs <= stallMsMax.rollout, `a rolling restart stalled a write for ${rolloutMs} ms`)
  assert(deletionMs <= stallMsMax.deletion, `a deletion stalled a write for ${deletionMs} ms`)
}

/** Upgrades from the last release, and rolls back. Write stalls are measured but have no limit, because released nodes can cause them. */
async function upgrade(release: Installation): Promise<void> {
  await release.upgrade({ image: { tag: 'released' } }, { chart: release.releasedChart })
  const access = { bootstrap: release.address('sluice', 7092) }
  using load = new Load()
  await load.start(access)
  await assert.rejects(release.upgrade({}), /set allowAnonymous=true/)
  await load.measure('upgrade from the last release', async () =>
    release.upgrade({ allowAnonymous: true }),
  )
  await load.measure('rollback', async () => release.helm('rollback sluice 1 --wait'))
  await load.verify(access)
}

/** Corrects an installation that does not fit on the host, and upgrades while a pod is down. */
async function repair(release: Installation): Promise<void> {
  const tooLarge = { resources: { requests: { cpu: '1', memory: '1000Gi' }, limits: null } }
  await release.upgrade({ brokers: tooLarge }, { waits: false })
  const hold = { name: 'hold', mountPath: '/hold' }
  const values = (revision: string): Values => ({
    rollout: { minReadySeconds: 5 },
    podAnnotations: { revision },
    // A pod does not start while the ConfigMap has its name.
    extraVolumes: [{ name: 'hold', configMap: { name: 'hold' } }],
    initContainers: [
      {
        name: 'hold',
        image: 'localhost/sluice:this',
        command: ['sh', '-c', 'test ! -e /hold/$POD'],
        env: [{ name: 'POD', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } }],
        securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
        volumeMounts: [hold],
      },
    ],
  })
  const holdPods = async (data: object): Promise<void> =>
    release.apply({ kind: 'ConfigMap', metadata: { name: 'hold' }, data })
  await holdPods({})
  await release.upgrade(values('1'))

  await holdPods({ 'sluice-0': '' })
  await release.kubectl('delete pod sluice-0')
  await release.kubectl('wait pod/sluice-0 --for=create')
  const uids = async (): Promise<string[]> =>
    Promise.all(['sluice-0', 'sluice-1', 'sluice-2'].map(async (pod) => release.uidOf(pod)))
  const [down, ...healthy] = await uids()
  await release.upgrade(values('2'), { waits: false })
  await release.untilReplaced('sluice-0', down)
  await pause(20_000)
  assert.deepEqual(
    (await uids()).slice(1),
    healthy,
    'a healthy pod was stopped while another was down',
  )
  await holdPods({})
  await release.kubectl('delete pod sluice-0')
  await release.kubectl('rollout status deployment/sluice-rollout --timeout=10m')
  assert.equal((await uids()).filter((uid) => healthy.includes(uid)).length, 0)
}

/** Adds a broker, drains and removes it, and replaces a controller's lost volume. */
async function scale(release: Installation): Promise<void> {
  await release.upgrade({})
  const access = await release.access()
  using load = new Load()
  await load.start(access)
  await load.measure('scale up', async () => {
    await release.upgrade({ brokers: { replicas: 4 } })
    await release.sluice('reassign apply --wait')
  })
  await assert.rejects(release.upgrade({}), /sluice-check/)
  await load.measure('drain and scale down', async () => {
    await release.sluice('broker drain 3')
    await release.upgrade({})
    await release.kubectl('wait pod/sluice-3 --for=delete --timeout=2m')
    await release.sluice('broker decommission 3')
  })
  await load.measure('lost volume', async () => {
    await release.kubectl('delete pvc data-sluice-2 --wait=false')
    await release.kubectl('delete pod sluice-2')
    await release.untilReady('sluice-2')
    await release.sluice('quorum remove-voter 2')
    await release.sluice('quorum add-voter 2')
  })
  await load.verify(access)
}

/** Deletes the active one of three dedicated controllers. */
async function controllers(release: Installation): Promise<void> {
  await release.upgrade({ controllers: { dedicated: true, replicas: 3 }, brokers: { replicas: 2 } })
  const access = await release.access()
  using load = new Load()
  await load.start(access)
  const stallMs = await load.measure('deleted controller', async () => {
    const { leaderId, voters } = await release.sluice<Quorum>('quorum status')
    const ids = voters.map(({ id }) => id).toSorted((left, right) => left - right)
    const pod = `sluice-controller-${ids.indexOf(leaderId)}`
    await release.kubectl(`delete pod ${pod} --force`)
    await release.untilReady(pod)
    await pause(15_000) // Longer than a broker's session.
    await release.sluice('topic create later')
  })
  await load.verify(access)
  assert(stallMs <= stallMsMax.deletion, `a deletion stalled a write for ${stallMs} ms`)
}

/** Turns on TLS and SASL under load, and renews the certificate. */
async function secure(release: Installation): Promise<void> {
  await release.upgrade({ allowAnonymous: true })
  await createSecrets(release)
  using load = new Load()
  const plain = { bootstrap: release.address('sluice-bootstrap', 7092) }
  await load.start(plain)
  const bootstrap = release.address('sluice-bootstrap', 7095)
  const access = { bootstrap, tls: { ca: release.ca.text }, sasl: admin }
  for (const securingRound of [1, 2, 3]) {
    await load.measure(`round ${securingRound}`, async () =>
      release.upgrade({ ...secured, securingRound }),
    )
    if (securingRound > 1) continue
    await release.sluice('user set admin', admin.password)
    await load.start(access)
  }
  await load.measure('certificate renewal', async () => {
    await release.issue('nodes', { subject: '/CN=renewed' })
    await until('a node has the new certificate', 300_000, async () => {
      await pause(3000)
      return (await subjectAt(release, 7095)) === 'renewed' || undefined
    })
  })
  await load.verify(access)
  await using anonymous = new Client(plain)
  await assert.rejects(anonymous.admin.listTopics({ timeoutMs: 3000 }))
}

/** Dedicated controllers, two volumes, a CA in a ConfigMap, listeners with client certificates and with PLAIN, and the apply Job. */
async function listeners(release: Installation): Promise<void> {
  await createSecrets(release, false)
  await release.issue('apps', { subject: '/CN=apps', hasCa: false })
  await release.apply({
    kind: 'ConfigMap',
    metadata: { name: 'trust' },
    data: { 'bundle.pem': release.ca.text },
  })
  const acl = { principal: 'User:CN=ann', operations: ['write', 'describe'], topic: 'events' }
  await release.upgrade({
    ...secured,
    tls: { ...secured.tls, ca: { configMapName: 'trust', key: 'bundle.pem' } },
    controllers: { dedicated: true, replicas: 1 },
    brokers: { replicas: 1, persistence: { count: 2 } },
    listeners: [
      { name: 'apps', port: 7097, secretName: 'apps', authentication: 'certificate' },
      { name: 'legacy', port: 7098, mechanisms: ['PLAIN'] },
    ],
    commonLabels: { team: 'shop' },
    apply: {
      resources: { topics: { events: { partitions: 2 }, other: { partitions: 1 } }, acls: [acl] },
    },
  })
  assert.deepEqual(
    [await subjectAt(release, 7092), await subjectAt(release, 7097)],
    ['sluice', 'apps'],
  )
  const pem = readFileSync(release.ca.issue('ann', { subject: '/CN=ann' }), 'utf8')
  const tls = { ca: release.ca.text, cert: pem, key: pem }
  await using ann = new Client({ bootstrap: release.address('sluice-bootstrap', 7097), tls })
  await ann.producer().send('events', { value: 'allowed' })
  await assert.rejects(ann.producer().send('other', { value: 'denied' }), {
    code: 'TOPIC_AUTHORIZATION_FAILED',
  })
  await authenticateWithPlain(release, 7098)
  await assert.rejects(authenticateWithPlain(release, 7092), /mechanism/)
  assert.match(JSON.stringify(await release.sluice('logdirs list')), /\/data-1\/records/)
  assert.doesNotMatch(
    await release.kubectl('logs sluice-0'),
    /"level":(40|50|"warn"|"error").*setting|#key=/,
  )
}

/** Backs up a secured cluster under load, deletes it with its volumes, and restores it as the manual says. */
async function restore(release: Installation): Promise<void> {
  await using store = await startS3Server()
  await createSecrets(release)
  const stringData = { ...s3Credentials, key: 'a test key with more than thirty-two characters\n' }
  await release.apply({ kind: 'Secret', metadata: { name: 'store' }, stringData })
  const endpoint = await store.listenAt(hostAddress)
  const key = { secretKeyRef: { name: 'store', key: 'key' } }
  const values = {
    ...secured,
    objectStore: {
      url: `s3://${store.bucket}/main`,
      endpoint,
      region: 'us-east-1',
      secretName: 'store',
    },
    config: { 'backup.topics': '.*', 'backup.interval.ms': 10_000 },
    extraEnv: [{ name: 'SLUICE_BACKUP_ENCRYPTION_KEY', valueFrom: key }],
    apply: { resources: { topics: { declared: { partitions: 1 } } } },
  }
  await release.upgrade(values)
  // The load depends on this user and its ACL, which only the backup can bring back.
  const sasl = { username: 'billing', password: 'billing-secret' }
  const access = {
    bootstrap: release.address('sluice-bootstrap', 7092),
    tls: { ca: release.ca.text },
    sasl,
  }
  await release.sluice('user set billing', sasl.password)
  await release.sluice('acl add --principal User:billing --operation all --topic orders')
  using load = new Load()
  await load.start(access)
  await pause(10_000)
  await load.stopAfterBackup(async () => {
    const sinceMs = Date.now()
    await until('a new restore point is complete', 300_000, async () => {
      await pause(15_000)
      const points = await release.sluice<{ readonly atMs: number }[]>('backup status')
      return points.some(({ atMs }) => atMs > sinceMs) || undefined
    })
  })

  await release.helm('uninstall sluice')
  await release.kubectl('delete pvc --selector=app=sluice')
  await release.kubectl('delete configmap sluice-identity')
  await release.upgrade(values, { hooks: false })
  await release.sluice('backup restore --whole-cluster')
  await release.upgrade(values)
  await load.start(access)
  await load.measure('after the restore', async () => pause(5000))
  await load.verify(access)
}

async function authenticateWithPlain(release: Installation, port: number): Promise<void> {
  const client = new kafkajs.Kafka({
    brokers: [release.address('sluice-bootstrap', port)],
    ssl: { ca: release.ca.text },
    sasl: { mechanism: 'plain', ...admin },
    connectionTimeout: 10_000,
    retry: { retries: 0 },
    logLevel: kafkajs.logLevel.NOTHING,
  }).admin()
  await client.connect().finally(async () => client.disconnect())
}

async function createSecrets(release: Installation, hasCa = true): Promise<void> {
  await release.issue('nodes', { hasCa })
  await release.apply({ kind: 'Secret', metadata: { name: 'admin' }, stringData: admin })
}

/** The common name in the certificate that the first broker presents on a port. */
async function subjectAt(release: Installation, port: number): Promise<unknown> {
  const host = `sluice-0.sluice.${release.namespace}.svc`
  const socket = connect({ host, port, ca: release.ca.text }).on('error', () => undefined)
  await once(socket, 'secureConnect')
  const { subject } = socket.getPeerCertificate()
  socket.destroy()
  return subject.CN
}
