/** Tests the parsing and evaluation of `ssl.principal.mapping.rules`. */
import { expect, test } from 'vitest'
import { readPrincipalRules } from '../../../../../src/protocol/core/certificate/principal-rules.ts'

const duke = 'CN=Duke,OU=ServiceUsers,O=Org,C=US'
const adam = 'CN=Tkac\\, Adam,OU=ITZ,DC=geodis'

// The results of Kafka's `SslPrincipalMapper`. Undefined means that no rule matches, so authentication fails.
test.each<[rules: string, subject: string, name: string | undefined]>([
  ['DEFAULT', duke, duke],
  ['RULE:^CN=(.*?),.*$/$1/', duke, 'Duke'],
  ['RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L, DEFAULT', duke, 'duke'],
  ['RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L, DEFAULT', adam, adam],
  ['RULE:^CN=(.*?),OU=(.*?),O=(.*?),C=(.*?)$/$1@$2/U', duke, 'DUKE@SERVICEUSERS'],
  ['RULE:^CN=(.*?),OU=(.*?),O=(.*?),C=(.*?)$/$1@$2/U', adam, undefined],
  ['RULE:^CN=((\\\\, *|\\w)+)(,.*|$)/$1/', adam, 'Tkac\\, Adam'],
  ['RULE:(?i)cn\\=([^,]*).*/$1$2$10/', duke, 'Duke$2Duke0'],
  ['RULE:^CN=(.*?),.*$/a\\/b$1/', duke, 'a/bDuke'],
  [',,RULE:^CN=(.*?),.*$/$1/ ,, DEFAULT,', duke, 'Duke'],
])('%s maps %s to %s', (rules, subject, name) => {
  expect(readPrincipalRules(rules)?.(subject)).toBe(name)
})

test.each([
  ...['default', 'DEFAULT/L', 'RULE:a/b', 'rule:a/b/', 'RULE:a/b/L/U', 'RULE:a/b/LU'],
  ...['RULE:(/b/', 'RULE:\\Aa/b/'],
])('%s is an invalid rule', (rules) => {
  expect(readPrincipalRules(rules)).toBeUndefined()
})
