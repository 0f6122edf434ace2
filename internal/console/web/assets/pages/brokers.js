import { url } from '../api.js';
import { bytes, duration, exact, known } from '../format.js';
import { number, table, text, wide } from '../table.js';
import { badge, brokerLink, heading, meter, partitionLink, section } from '../widgets.js';

export const sources = () => ({ brokers: url('brokers') });

export const stateBadges = (b) => [
  badge(b.state === 'up' ? 'good' : 'bad', b.state === 'fenced' ? 'down' : b.state),
  b.cordoned && [' ', badge('warn', 'cordoned')],
  b.demoted && [' ', badge('warn', 'demoted')],
];

const brokerColumns = [
  text('Broker', (b) => `Broker ${b.id}`, (_, b) => brokerLink(b.id)),
  text('State', 'state', (_, b) => stateBadges(b)),
  number('Leaders', 'leaders'),
  number('Replicas', 'replicas'),
  wide(text('Address', 'address')),
  text('Rack', 'rack'),
];

const quorumColumns = (silentVoters) => [
  text('Node', (m) => `Node ${m.id}`),
  text('Role', 'role', (role, m) => (role === 'follower' && silentVoters.includes(m.id)
    ? badge('bad', 'follower, silent')
    : badge(role === 'leader' ? 'good' : 'plain', role))),
  number('Log end', 'logEndOffset', exact),
  number('Lag', 'lag'),
  number('Silent for', 'silentMs', duration),
  wide(text('Endpoints', (m) => m.endpoints?.join(' '))),
];

const usedShare = (d) => (d.totalBytes > 0 && known(d.usableBytes) ? 1 - d.usableBytes / d.totalBytes : -1);

export const directoryColumns = [
  wide(text('Directory', 'path', (path, d) => [path, ' ', d.error && badge('bad', 'offline'), d.cordoned && badge('warn', 'cordoned')])),
  number('Broker', 'broker', exact),
  number('Logs', (d) => (d.error ? -1 : d.bytes), bytes),
  number('Free', 'usableBytes', bytes),
  number('Volume used', usedShare, (share) => known(share) && [meter(share, 1, 'Volume used', 0.9), ` ${Math.round(100 * share)}%`]),
];

const moveColumns = [
  text('Partition', 'topic', (_, m) => partitionLink(m)),
  text('Adding', (m) => m.adding.join(', ')),
  text('Removing', (m) => m.removing.join(', ')),
  number('Copied', 'copiedBytes', bytes),
  number('Of', 'bytes', bytes),
];

export function view(data) {
  const { brokers, quorum, silentVoters = [], logDirs, reassignments } = data.brokers ?? {};
  return [
    heading('Brokers', quorum && `Node ${quorum.leader} is the active controller, in epoch ${quorum.epoch}.`),
    table('brokers', brokerColumns, brokers),
    section('Metadata quorum', table('nodes', quorumColumns(silentVoters), quorum && [...quorum.voters, ...quorum.observers])),
    section('Log directories', table('directories', directoryColumns, logDirs)),
    reassignments?.length > 0 && section('Moving partitions', table('moves', moveColumns, reassignments)),
  ];
}
