/** The Access page: users, ACLs and quotas. */
import type { VNode } from 'preact'
import type { EndpointRequest } from '../../protocol/http/core/endpoints.ts'
import { Badge, PageHeader, Loaded, Section } from '../components/basics.tsx'
import { ChangeButton } from '../components/change.tsx'
import { settingValue } from '../fields.ts'
import { type Column, Table } from '../components/table.tsx'
import { useQuery } from '../use-query.ts'
import { escapeControls, quota } from '../format.ts'

type Acl = EndpointRequest<'POST /acls'>

const operations: readonly Acl['operation'][] = [
  'read',
  'write',
  'create',
  'delete',
  'alter',
  'describe',
  'describe-configs',
  'alter-configs',
  'idempotent-write',
  'cluster-action',
  'all',
]
const quotaKeys = [
  'producer_byte_rate',
  'consumer_byte_rate',
  'request_percentage',
  'controller_mutation_rate',
  'producer_ids_rate',
  'offset_commits_rate',
  'connection_creation_rate',
]
const password = { label: 'Password', is: 'password', isNeeded: true } as const

export function Access(): VNode {
  return (
    <>
      <PageHeader title="Access" details={['Users, ACLs and quotas']} />
      <Users />
      <Acls />
      <Quotas />
    </>
  )
}

function Users(): VNode {
  const result = useQuery('GET /users', {}, 5000)
  const endpoint = 'PUT /users/{user}'
  const add = (
    <ChangeButton
      title="Add user"
      endpoint={endpoint}
      fields={{ name: { label: 'Name', is: 'name', isNeeded: true }, password }}
      request={({ name, ...requested }) => ({ name, input: requested })}
    />
  )
  return (
    <Section title="Users" aside={result.value && add}>
      <Loaded result={result}>
        {(rows) => (
          <Table
            label="Users"
            rows={rows}
            empty="No users. Users authenticate on SASL_PLAINTEXT and SASL_SSL listeners."
            columns={[
              { head: 'User', cell: ({ name }) => escapeControls(name) },
              {
                head: 'SASL mechanisms',
                is: 'extra',
                cell: ({ mechanisms }) =>
                  mechanisms.map(({ mechanism }) => <Badge tone="plain">{mechanism}</Badge>),
              },
              {
                head: '',
                is: 'buttons',
                cell: ({ name }) => (
                  <>
                    <ChangeButton
                      label="Set password"
                      title={`Set the password of ${name}`}
                      endpoint={endpoint}
                      fields={{ password }}
                      request={(requested) => ({ name, input: requested })}
                    />
                    <ChangeButton
                      isDangerous
                      label="Remove"
                      title={`Remove ${name}`}
                      endpoint="DELETE /users/{user}"
                      request={() => ({ name })}
                    />
                  </>
                ),
              },
            ]}
          />
        )}
      </Loaded>
    </Section>
  )
}

function Acls(): VNode {
  const result = useQuery('GET /acls', {}, 5000)
  const add = (
    <ChangeButton
      title="Add ACL"
      endpoint="POST /acls"
      fields={{
        principal: { label: 'Principal', is: 'name', hint: 'User:ann', isNeeded: true },
        permission: { label: 'Permission', options: ['allow', 'deny'] },
        operation: { label: 'Operation', options: operations },
        resourceType: {
          label: 'Resource type',
          options: ['topic', 'group', 'transactional-id', 'cluster'],
        },
        name: { label: 'Resource name (* for all)', is: 'name', value: '*', isNeeded: true },
        patternType: { label: 'Pattern type', options: ['literal', 'prefixed'] },
        host: { label: 'Host', is: 'name', value: '*', isNeeded: true },
      }}
      request={(values) => ({
        input: {
          ...values,
          ...(values.resourceType === 'cluster' && { name: 'kafka-cluster' }),
        } as Acl,
      })}
    />
  )
  return (
    <Section title="ACLs" aside={result.value && add}>
      <Loaded result={result}>
        {(rows) => (
          <Table
            label="ACLs"
            rows={rows}
            empty="No ACLs yet. Add ACLs for each user that is not a super user."
            columns={aclColumns}
          />
        )}
      </Loaded>
    </Section>
  )
}

const aclColumns: readonly Column<Acl>[] = [
  {
    head: 'Principal',
    by: ({ principal }) => principal,
    cell: ({ principal }) => escapeControls(principal),
  },
  {
    head: 'Permission',
    cell: ({ permission, operation }) => (
      <Badge tone={permission === 'allow' ? 'good' : 'bad'}>
        {permission} {operation}
      </Badge>
    ),
  },
  {
    head: 'Resource',
    by: ({ name }) => name,
    cell: ({ resourceType, name, patternType }) => (
      <>
        <span class="dim">{resourceType}</span> {escapeControls(name)}
        {patternType === 'prefixed' && '…'}
      </>
    ),
  },
  { head: 'Host', is: 'extra', cell: ({ host }) => (host === '*' ? 'any' : escapeControls(host)) },
  {
    head: '',
    is: 'buttons',
    cell: (requested) => (
      <ChangeButton
        isDangerous
        label="Remove"
        title="Remove ACL"
        endpoint="POST /acls/remove"
        request={() => ({ input: requested })}
      />
    ),
  },
]

const entityTypes = { user: 'user', clientId: 'client ID', ip: 'IP address' }
type QuotaOwner = Omit<EndpointRequest<'PATCH /quotas'>, 'quotas'>

const quotaValue = {
  label: 'Value (per broker)',
  hint: 'A byte rate takes a unit, as in 10 MiB',
  isNeeded: true,
} as const

function quotaOf(key: string, text: string): Readonly<Record<string, number>> {
  const amount = Number(settingValue(key, text))
  if (text.trim() === '' || !Number.isFinite(amount))
    throw new Error(`Value must be a number, not ${text}.`)
  return { [key]: amount }
}

function ownerText(owner: QuotaOwner): string {
  return Object.entries(owner)
    .map(
      ([type, name]) =>
        `${entityTypes[type as keyof QuotaOwner]} ${name === '' ? '(default)' : name}`,
    )
    .join(', ')
}

/** Sets a quota of one entity. */
export function LimitButton({ owner }: { readonly owner: QuotaOwner }): VNode {
  const options = quotaKeys.filter((key) => key.startsWith('connection') === 'ip' in owner)
  return (
    <ChangeButton
      label="Limit"
      title={`Limit ${ownerText(owner)}`}
      endpoint="PATCH /quotas"
      fields={{ key: { label: 'Quota', options }, value: quotaValue }}
      request={({ key, value }) => ({ input: { ...owner, quotas: quotaOf(key, value) } })}
    />
  )
}

function SetQuota(): VNode {
  return (
    <ChangeButton
      title="Set quota"
      endpoint="PATCH /quotas"
      fields={{
        type: { label: 'Entity type', options: Object.values(entityTypes) },
        name: { label: 'Name', is: 'name', hint: 'leave empty for the default quota' },
        key: { label: 'Quota', options: quotaKeys },
        value: quotaValue,
      }}
      request={({ type, name, key, value }) => {
        const [owner = ''] = Object.entries(entityTypes).find(([, label]) => label === type) ?? []
        return { input: { [owner]: name, quotas: quotaOf(key, value) } }
      }}
    />
  )
}

function Quotas(): VNode {
  const result = useQuery('GET /quotas', {}, 5000)
  return (
    <Section title="Quotas" aside={result.value && <SetQuota />}>
      <Loaded result={result}>
        {(all) => (
          <Table
            label="Quotas"
            empty="No quotas are set."
            rows={all.flatMap(({ quotas, ...owner }) =>
              Object.entries(quotas).map(([key, value]) => ({ owner, key, value })),
            )}
            columns={[
              { head: 'Entity', cell: ({ owner }) => escapeControls(ownerText(owner)) },
              { head: 'Quota', cell: ({ key }) => <span class="mono">{key}</span> },
              {
                head: 'Value',
                is: 'number',
                cell: ({ key, value }) => quota(key, value),
              },
              {
                head: '',
                is: 'buttons',
                cell: ({ owner, key }) => (
                  <ChangeButton
                    label="Unset"
                    title={`Unset ${key}`}
                    endpoint="PATCH /quotas"
                    request={() => ({ input: { ...owner, quotas: { [key]: null } } })}
                  />
                ),
              },
            ]}
          />
        )}
      </Loaded>
    </Section>
  )
}
