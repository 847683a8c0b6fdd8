/** Installs the Helm chart on a real API server, and runs real nodes from the resources that it stores. */
import { mkdtempDisposableSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { freePort } from '../processes/free-port.ts'
import { hasS3Server, s3Credentials, startS3Server } from '../processes/s3-server.ts'
import { lastRelease } from '../rolling/releases.ts'
import { outputOf } from './external-programs.ts'
import { ApiServer } from './kubernetes/api-server.ts'
import { Namespace } from './kubernetes/namespace.ts'
import { canRun } from './kubernetes/programs.ts'

interface Broker {
  readonly id: number
  readonly rack: string | null
  readonly holds: readonly string[]
  readonly endpoints: readonly { listener: string; host: string; port: number }[]
}

interface Quorum {
  readonly clusterId: string
  readonly voters: readonly { id: number; directoryId: string }[]
}

const isEnabled =
  process.platform === 'linux' && canRun('helm', 'etcd', 'kubectl', 'kube-apiserver')
/** The directory example/prometheus-operator-crd of the Prometheus Operator's source. */
const crdDir = process.env['PROMETHEUS_OPERATOR_CRDS']
const password = ` a"b'c\\d $(POD) $HOME #e; // f /* é\nline two\n`
const polling = { timeout: 120_000, interval: 1000 }
const three = ['sluice-0', 'sluice-1', 'sluice-2']
let api: ApiServer

async function startPods(space: Namespace, ...pods: readonly string[]): Promise<void> {
  await Promise.all(pods.map(async (pod) => space.start(pod)))
  await space.ready(...pods)
}

async function restart(space: Namespace, ...pods: readonly string[]): Promise<void> {
  for (const pod of pods) {
    expect(await space.stop(pod)).toBe(0)
    await startPods(space, pod)
  }
}

async function expectVoters(space: Namespace, ids: readonly number[]): Promise<void> {
  await vi.waitFor(async () => {
    const { voters } = await space.exec<Quorum>('sluice-0', 'quorum status')
    expect(voters.map(({ id }) => id).toSorted((left, right) => left - right)).toEqual(ids)
  }, polling)
}

/** Creates the Secrets as the manual describes them. */
async function createSecrets(space: Namespace): Promise<void> {
  const names = ['sluice', '*.sluice', '*.sluice-controller'].map(
    (name) => `DNS:${name}.${space.name}.svc`,
  )
  const addresses = [...three, 'sluice-3'].map((pod) => `IP:${space.addressOf(pod)}`)
  const hosts = [...names, ...addresses].join(',')
  const pem = readFileSync(api.ca.issue('nodes', { subject: '/CN=sluice', hosts }), 'utf8')
  const [certificate, key] = pem.split(/(?=-----BEGIN PRIVATE)/)
  const secrets = {
    tls: { 'tls.crt': certificate, 'tls.key': key, 'ca.crt': api.ca.text },
    admin: { username: 'admin', password },
    store: s3Credentials,
  }
  for (const [name, stringData] of Object.entries(secrets))
    await api.call('POST', space.path('secrets'), { metadata: { name }, stringData })
}

async function assignLoadBalancer(space: Namespace, id: number): Promise<void> {
  await api.call('PATCH', space.path(`services/sluice-external-${id}/status`), {
    status: { loadBalancer: { ingress: [{ ip: space.addressOf(`sluice-${id}`) }] } },
  })
}

function externalClient(space: Namespace): Client {
  return new Client({
    bootstrap: `${space.addressOf('sluice-0')}:7094`,
    tls: { ca: api.ca.text },
    sasl: { username: 'admin', password },
  })
}

describe.runIf(isEnabled)('the Helm chart (INTEROP=all, with Kubernetes or micromamba)', () => {
  beforeAll(async () => {
    api = new ApiServer()
    await api.start()
    for (const index of [0, 1, 2, 3])
      await api.call('POST', '/api/v1/nodes', {
        metadata: {
          name: `worker-${index}`,
          labels: { 'topology.kubernetes.io/zone': `zone-${index % 3}` },
        },
        status: { addresses: [{ type: 'InternalIP', address: `127.0.1.${index + 1}` }] },
      })
  }, 900_000)

  afterAll(async () => api.close())

  test('by default the pods generate one password, which clients need and an upgrade keeps', async () => {
    await using space = new Namespace(api, 'default-values')
    await space.create()
    await space.upgrade({})
    await startPods(space, ...three)
    await space.exec('sluice-1', 'topic create orders')
    const generated = async (): Promise<string> => {
      const path = space.path('secrets/sluice-admin')
      return atob((await api.call<{ data: { password: string } }>('GET', path)).data.password)
    }
    const sasl = { username: 'admin', password: await generated() }
    expect(sasl.password).toMatch(/^[\da-f]{48}$/)
    const bootstrap = `${space.addressOf('sluice-0')}:7092`
    await using anonymous = new Client({ bootstrap })
    await expect(anonymous.admin.listTopics()).rejects.toThrow(/authenticat/i)
    await using admin = new Client({ bootstrap, sasl })
    expect(JSON.stringify(await admin.admin.listTopics())).toContain('orders')

    await space.upgrade({ config: { 'num.partitions': 2 } })
    await space.stop('sluice-2')
    await space.start('sluice-2', { KUBERNETES_SERVICE_PORT: String(await freePort()) })
    await space.ready('sluice-2')
    await space.helm(['uninstall', 'sluice'])
    await space.upgrade({})
    expect(await generated()).toBe(sasl.password)
  })

  test('an upgrade from the last chart names the one value that locks nobody out', async () => {
    using dir = mkdtempDisposableSync(join(tmpdir(), 'sluice-chart-'))
    const extract = `git archive ${lastRelease.name} cluster/helm | tar -x -C ${dir.path}`
    await outputOf('sh', ['-c', extract])
    const released = join(dir.path, 'cluster/helm/sluice')
    const sasl = { enabled: true, secretName: 'admin' }
    const cases = [
      ['open', {}, 'set allowAnonymous=true', { allowAnonymous: true }],
      ['securing', {}, 'securingRound secures it', { securingRound: 1 }],
      ['sasl', { sasl }, 'securityExceptions={public-metrics}', { securityExceptions: ['none'] }],
    ] as const
    for (const [name, values, message, choice] of cases) {
      await using space = new Namespace(api, `was-${name}`)
      await space.create()
      await createSecrets(space)
      await space.upgrade(values, released)
      const before = await space.templateOf('sluice')
      await expect(space.upgrade({ ...values, upgradeCheck: { enabled: false } })).rejects.toThrow(
        message,
      )
      const reuse = ['upgrade', 'sluice', 'cluster/helm/sluice', '--reuse-values']
      await expect(space.helm(reuse)).rejects.toThrow(/allowAnonymous=true|public-metrics/)
      expect(await space.templateOf('sluice')).toEqual(before)
      await space.upgrade({ ...values, ...choice })
      if (name === 'open') await expect(space.upgrade({})).rejects.toThrow(message)
    }
  })

  test('with TLS, SASL, racks and load balancers, brokers scale up and down and survive a lost volume and an API outage', async () => {
    await using space = new Namespace(api, 'secure')
    await space.create()
    await createSecrets(space)
    const values = {
      tls: { enabled: true, secretName: 'tls' },
      sasl: { enabled: true, secretName: 'admin' },
      racks: { enabled: true },
      external: { enabled: true },
      networkPolicy: { enabled: true },
      config: { 'log.retention.ms': 31_622_400_000 },
    }
    await space.upgrade(values)
    for (const id of [0, 1, 2]) await assignLoadBalancer(space, id)
    // An initial controller that starts after the quorum has formed is still a voter.
    await startPods(space, 'sluice-0', 'sluice-1')
    await startPods(space, 'sluice-2')
    await space.exec('sluice-0', 'topic create orders --partitions 4')
    await expect(space.exec('sluice-0', 'topic list --user unknown')).rejects.toThrow(
      /AUTHENTICATION/,
    )
    expect(JSON.stringify(await space.exec('sluice-0', 'config get topic orders'))).toContain(
      '31622400000',
    )
    await using client = externalClient(space)
    await client.producer().send('orders', { value: 'kept' })

    await space.upgrade({ ...values, brokers: { replicas: 4 } })
    await space.start('sluice-3')
    await vi.waitFor(() => {
      expect(space.logOf('sluice-3')).toContain('has no address yet')
    }, polling)
    await assignLoadBalancer(space, 3)
    await space.ready('sluice-3')
    await space.exec('sluice-0', 'reassign apply --wait')
    const brokers = await space.exec<Broker[]>('sluice-0', 'broker list')
    expect(brokers.map(({ rack }) => rack)).toEqual(['zone-0', 'zone-1', 'zone-2', 'zone-0'])
    expect(brokers[3]?.holds).not.toEqual([])

    await expect(space.upgrade(values)).rejects.toThrow('sluice broker drain 3')
    await expect(space.helm(['rollback', 'sluice', '1'])).rejects.toThrow('sluice broker drain 3')
    // Helm leaves the rejected rollback pending, until a rollback to the deployed revision.
    await space.helm(['rollback', 'sluice', '2'])
    await space.exec('sluice-0', 'broker drain 3')
    await space.upgrade(values)
    expect(await space.stop('sluice-3')).toBe(0)
    await space.exec('sluice-0', 'broker decommission 3')

    const { voters } = await space.exec<Quorum>('sluice-0', 'quorum status')
    expect(space.logOf('sluice-2')).not.toContain('empty volume')
    await space.stop('sluice-2')
    rmSync(space.volumeOf('sluice-2'), { recursive: true })
    await startPods(space, 'sluice-2')
    const marker = readFileSync(
      join(space.volumeOf('sluice-2'), 'metadata/sluice.properties'),
      'utf8',
    )
    for (const { directoryId } of voters) expect(marker).not.toContain(directoryId)
    await vi.waitFor(() => {
      expect(space.logOf('sluice-2')).toContain('sluice quorum remove-voter 2')
    }, polling)
    await space.exec('sluice-0', 'quorum remove-voter 2')
    await space.exec('sluice-0', 'quorum add-voter 2')
    const record = await space.exec('sluice-2', 'consume orders --max 1')
    expect(record).toMatchObject({ value: 'kept' })

    await space.stop('sluice-1')
    await space.start('sluice-1', { KUBERNETES_SERVICE_PORT: String(await freePort()) })
    await space.ready('sluice-1')
    expect(space.logOf('sluice-1')).toContain('Using the rack and the address of the last start')
  })

  test('dedicated controllers scale up and down, and fixed values cannot change', async () => {
    await using space = new Namespace(api, 'dedicated')
    await space.create()
    await createSecrets(space)
    const values = (replicas: number) => ({
      tls: { enabled: true, secretName: 'tls' },
      sasl: { enabled: true, secretName: 'admin' },
      brokers: { replicas: 1 },
      controllers: { dedicated: true, replicas },
      external: { enabled: true, type: 'NodePort', firstNodePort: 30_010 },
    })
    await space.upgrade(values(1))
    await startPods(space, 'sluice-0', 'sluice-controller-0')
    const [broker] = await space.exec<Broker[]>('sluice-0', 'broker list')
    const advertised = { listener: 'EXTERNAL', host: '127.0.1.1', port: 30_011 }
    expect(broker?.endpoints).toContainEqual(expect.objectContaining(advertised))

    await space.upgrade(values(3))
    await startPods(space, 'sluice-controller-1', 'sluice-controller-2')
    await expectVoters(space, [900, 901, 902])
    await expect(space.upgrade(values(2))).rejects.toThrow('sluice quorum remove-voter 902')
    await space.exec('sluice-0', 'quorum remove-voter 902')
    await space.upgrade(values(2))

    const combined = { ...values(1), controllers: { replicas: 1 } }
    await expect(space.upgrade(combined)).rejects.toThrow('controllers.dedicated cannot change')
    await expect(space.upgrade({ ...values(2), tls: {} })).rejects.toThrow('protocol cannot change')
  })

  test('with TLS alone, a broker becomes a controller and back, and a reinstall keeps the cluster', async () => {
    await using space = new Namespace(api, 'combined')
    await space.create()
    await createSecrets(space)
    const values = (replicas: number) => ({
      tls: { enabled: true, secretName: 'tls' },
      allowAnonymous: true,
      brokers: { replicas: 2 },
      controllers: { replicas },
    })
    await space.upgrade(values(1))
    await startPods(space, 'sluice-0', 'sluice-1')
    await space.upgrade(values(2))
    await restart(space, 'sluice-1')
    await expectVoters(space, [0, 1])
    await space.exec('sluice-0', 'quorum remove-voter 1')
    await space.upgrade(values(1))
    const before = await space.exec<Quorum>('sluice-0', 'quorum status')

    await space.stop('sluice-1')
    await space.stop('sluice-0')
    await space.helm(['uninstall', 'sluice'])
    await api.call('GET', space.path('configmaps/sluice-identity'))
    await space.upgrade(values(1))
    await startPods(space, 'sluice-0', 'sluice-1')
    const after = await space.exec<Quorum>('sluice-0', 'quorum status')
    expect(after).toMatchObject({ clusterId: before.clusterId, voters: [{ id: 0 }] })
  })

  test.runIf(hasS3Server())(
    'a broker uses the object store with the keys of the Secret',
    async () => {
      await using store = await startS3Server()
      await using space = new Namespace(api, 'tiered')
      await space.create()
      await createSecrets(space)
      const writers: string[] = []
      store.faults = ({ method, headers }) => {
        if (method === 'PUT') writers.push(headers.authorization ?? '')
        return undefined
      }
      await space.upgrade({
        brokers: { replicas: 1 },
        controllers: { replicas: 1 },
        objectStore: {
          url: `s3://${store.bucket}/a`,
          endpoint: store.endpoint,
          secretName: 'store',
        },
      })
      await startPods(space, 'sluice-0')
      await space.exec('sluice-0', 'topic create orders --config remote.storage.enable=true')
      await vi.waitFor(() => {
        expect(writers[0]).toContain(s3Credentials.AWS_ACCESS_KEY_ID)
      }, polling)
    },
  )

  test('a manifest with allowAnonymous updates a cluster that the manifest of release 0.2 created', async () => {
    await using space = new Namespace(api, 'plain')
    await space.create()
    const path = 'cluster/kubernetes/sluice.yaml'
    const apply = ['apply', `--namespace=${space.name}`, '--filename=-']
    await api.run('kubectl', apply, await outputOf('git', ['show', `a7cfe02f:${path}`]))
    for (const pod of three) {
      const address = space.addressOf(pod)
      await space.start(pod, {
        SLUICE_LISTENERS: `CLIENT://${address}:7092,CONTROLLER://${address}:7093`,
        SLUICE_HTTP_LISTENER: `${address}:7080`,
        SLUICE_LOG_DIRS: '/data/records',
        SLUICE_METADATA_LOG_DIR: '/data/metadata',
        SLUICE_BOOTSTRAP: 'sluice.plain:7092',
      })
    }
    await space.ready(...three)
    await space.exec('sluice-0', 'topic create orders')
    const { clusterId } = await space.exec<Quorum>('sluice-0', 'quorum status')

    const template = ['template', 'sluice', 'cluster/helm/sluice', '--no-hooks', '--values=-']
    const values = JSON.stringify({ allowAnonymous: true, listenAddress: '$(POD_IP)' })
    await api.run(
      'kubectl',
      apply,
      await api.run('helm', [...template, '--namespace=plain'], values),
    )
    await restart(space, ...three.toReversed())
    await expectVoters(space, [0, 1, 2])
    expect(JSON.stringify(await space.exec('sluice-0', 'topic list'))).toContain('orders')
    const identity = await api.call('GET', space.path('configmaps/sluice-identity'))
    expect(identity).toMatchObject({ data: { 'cluster-id': clusterId } })
  })

  test('the API server accepts all optional values (PROMETHEUS_OPERATOR_CRDS adds monitoring)', async () => {
    await using space = new Namespace(api, 'optional')
    await space.create()
    for (const kind of crdDir === undefined ? [] : ['podmonitors', 'prometheusrules']) {
      const file = `--filename=${crdDir}/monitoring.coreos.com_${kind}.yaml`
      await api.run('kubectl', ['create', file])
      await api.run('kubectl', ['wait', '--for=condition=Established', file])
    }
    const text = `"a" 'b' #c: $(d)\n{{ e }}`
    const pool = {
      persistence: { storageClass: 'fast' },
      antiAffinity: 'preferred',
      nodeSelector: { disk: 'nvme' },
      tolerations: [{ key: 'storage', operator: 'Exists' }],
    }
    const monitoring = { enabled: crdDir !== undefined, labels: { release: 'prometheus' } }
    const values = {
      image: {
        tag: '1.10',
        digest: `sha256:${'0'.repeat(64)}`,
        pullPolicy: 'Always',
        pullSecrets: ['pull'],
      },
      brokers: pool,
      controllers: { ...pool, dedicated: true, antiAffinity: 'none' },
      external: {
        enabled: true,
        allowAnonymous: true,
        host: 'broker-{id}.example.com',
        annotations: { note: `{id} ${text}` },
        loadBalancerClass: 'example.com/class',
        loadBalancerSourceRanges: ['192.0.2.0/24'],
      },
      networkPolicy: { enabled: true, monitoring: [{ namespaceSelector: {} }] },
      securityExceptions: ['public-metrics'],
      podMonitor: monitoring,
      prometheusRule: monitoring,
      podLabels: { team: '123' },
      podAnnotations: { note: text },
      priorityClassName: 'high',
      serviceAccount: { annotations: { note: text } },
      extraEnv: [{ name: 'NOTE', value: text }],
      extraVolumes: [{ name: 'extra', emptyDir: {} }],
      extraVolumeMounts: [{ name: 'extra', mountPath: '/extra' }],
      sidecars: [{ name: 'proxy', image: 'proxy' }],
      listeners: [{ name: 'apps', port: 7100, secretName: 'apps' }],
    }
    const template = [
      'template',
      'sluice',
      'cluster/helm/sluice',
      '--namespace=optional',
      '--values=-',
    ]
    const rendered = await api.run('helm', template, JSON.stringify(values))
    const apply = ['apply', `--namespace=${space.name}`, '--validate=strict', '--filename=-']
    await api.run('kubectl', apply, rendered)
    expect(await space.templateOf('sluice')).toMatchObject({
      metadata: { annotations: { note: text } },
    })
    expect(await api.call('GET', space.path('services/sluice-external-2'))).toMatchObject({
      metadata: { annotations: { note: `2 ${text}` } },
    })
  })
})
