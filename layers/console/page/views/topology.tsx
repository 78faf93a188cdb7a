// A picture of the members, the peers, and this console's path to each.
import { duration, short, visible } from '../format';
import type { Member, Path, Peer } from '../replies';

export const PEERS_DRAWN_MAX = 6;
const [WIDTH, BOX_WIDTH, BOX_HEIGHT, PITCH] = [680, 176, 46, 58];
const [LEFT, RIGHT, MIDDLE] = [30, WIDTH - BOX_WIDTH - 2, WIDTH / 2 + 14];

export function roleOf(member: Member): string {
  if (member.reachable === false) return 'unreachable';
  return member.leader ? 'leader' : member.role === 'voter' ? 'follower' : member.role;
}

const cut = (text: string): string => visible(text.length > 24 ? text.slice(0, 23) + '…' : text);

type BoxProps = { x: number; y: number; id: string; state: string; tone: string; detail: string };

function Box({ x, y, id, state, tone, detail }: BoxProps) {
  return (
    <g class={`box ${tone}`} transform={`translate(${x} ${y - BOX_HEIGHT / 2})`}>
      <rect width={BOX_WIDTH} height={BOX_HEIGHT} rx="8" />
      <circle cx="14" cy="16" r="4" />
      <text x="24" y="20" class="mono">{short(id)}</text>
      <text x={BOX_WIDTH - 10} y="20" class="state">{state}</text>
      <text x="10" y="37" class="detail">{cut(detail)}</text>
    </g>
  );
}

function Wire({ from, x, y, path }: { from: number; x: number; y: number; path?: Path }) {
  const side = Math.sign(x - MIDDLE);
  const start = MIDDLE + side * 36;
  const bend = start + side * 34;
  const label = path?.round_trip_ms === undefined ? path && 'no path' : duration(path.round_trip_ms);
  return (
    <g class={`wire ${path?.path ?? ''}`}>
      <path d={`M${start} ${from}C${bend} ${from} ${start + side * 10} ${y} ${bend + side * 16} ${y}H${x}`} />
      <text x={x - side * 6} y={y - 5} text-anchor={side > 0 ? 'end' : 'start'}>{label}</text>
    </g>
  );
}

export function Topology({ members, peers, paths }: { members: Member[]; peers: Peer[]; paths: Map<string, Path> }) {
  const drawn = peers.slice(0, PEERS_DRAWN_MAX);
  const height = Math.max(members.length, drawn.length, 3) * PITCH + 26;
  const centre = height / 2 + 13;
  const place = (index: number, of: number): number => centre + (index - (of - 1) / 2) * PITCH;
  const leader = members.findIndex((member) => member.leader);
  const summary = members.map((member) => `${short(member.node_id)} ${roleOf(member)}`).join(', ');
  return (
    <div class="scroll pad">
      <svg class="topology" viewBox={`0 0 ${WIDTH} ${height}`} role="img" aria-label={`Members: ${summary}`}>
        <text x={LEFT} y="14" class="heading">Members</text>
        <text x={RIGHT} y="14" class="heading">{peers.length > drawn.length ? `Peers, ${drawn.length} of ${peers.length}` : 'Peers'}</text>
        {drawn.length === 0 && <text x={RIGHT} y={centre + 4} class="detail">None yet</text>}
        {members.map((member, i) => {
          const [y, role] = [place(i, members.length), roleOf(member)];
          const top = place(leader, members.length);
          const tone = role === 'unreachable' || member.trouble ? 'bad' : member.leader ? 'lead' : 'good';
          return (
            <g key={member.node_id}>
              {leader >= 0 && i !== leader && (
                <g class={`wire ${role === 'unreachable' ? 'none' : 'replication'}`}>
                  <path d={`M${LEFT} ${top}C0 ${top} 0 ${y} ${LEFT} ${y}`} />
                </g>
              )}
              <Wire from={centre} x={LEFT + BOX_WIDTH} y={y} path={paths.get(member.node_id)} />
              <Box x={LEFT} y={y} id={member.node_id} state={role} tone={tone} detail={member.address} />
            </g>
          );
        })}
        {drawn.map((peer, i) => (
          <g key={peer.id}>
            <Wire from={centre} x={RIGHT} y={place(i, drawn.length)} path={paths.get(peer.id)} />
            <Box
              x={RIGHT}
              y={place(i, drawn.length)}
              id={peer.id}
              state={peer.state}
              tone={peer.state === 'alive' ? 'good' : 'bad'}
              detail={peer.tags.join(' ') || peer.program || peer.addresses[0] || ''}
            />
          </g>
        ))}
        <g class="box self">
          <rect x={MIDDLE - 36} y={centre - 15} width="72" height="30" rx="15" />
          <text x={MIDDLE} y={centre + 4} text-anchor="middle">console</text>
        </g>
      </svg>
      <p class="key">
        <span class="replication">replication</span>
        <span>direct</span>
        <span class="relayed">relayed</span>
        <span class="none">no path</span>
      </p>
    </div>
  );
}
