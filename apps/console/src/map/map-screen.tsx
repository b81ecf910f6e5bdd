import type { ReactNode } from 'react';
import type { ServiceMap } from '../../../../libs/console/src/map/api-types.js';
import { useLive } from '../api/index.js';
import { UncheckedNotice, areGroupsListed } from '../overview/unchecked-notice.js';
import { Waypoints } from '../ui/icons.js';
import { Checkbox, EmptyState, Loaded, Page, SearchInput, formatCount, plural, useFilters } from '../ui/index.js';
import { MapCanvas } from './canvas.js';
import { NodePanel } from './node-panel.js';
import { type MapGraph, neighborhood } from './subgraph.js';
import './map.css';

/** On a larger map, a selection hides the unrelated nodes instead of dimming them. */
const DIMMED_NODES_MAX = 20;
/** The layout of a larger graph would block the page for seconds. */
const DRAWN_MAX = { nodes: 400, edges: 800 };

export function MapScreen(): ReactNode {
  const live = useLive<ServiceMap>('/map/live');
  return (
    <Page title="Service map" description="Who sends what to whom, with the rate, errors and lag of each connection.">
      <Loaded query={live}>{(map) => <MapView map={map} />}</Loaded>
    </Page>
  );
}

function MapView({ map }: { readonly map: ServiceMap }): ReactNode {
  const [{ q, node, unread }, setFilters] = useFilters({ q: '', node: '', unread: '' });
  const select = (id: string | undefined): void => setFilters({ node: id }, { push: id !== undefined });
  const selected = map.nodes.find(({ id }) => id === node);
  const unreadNodes = map.nodes.filter((each) => 'isUnread' in each && each.isUnread);
  const text = q.trim().toLowerCase();
  const matches = (unread === '' ? map.nodes : unreadNodes).filter(({ name }) => name.toLowerCase().includes(text));
  const centers = selected !== undefined && map.nodes.length > DIMMED_NODES_MAX ? [selected] : matches;
  const graph = neighborhood(map, new Set(centers.map(({ id }) => id)));
  const services = map.nodes.filter(({ kind }) => kind === 'service').length;
  return (
    <>
      <UncheckedNotice unchecked={map.unchecked} />
      <div className="toolbar map-toolbar">
        <SearchInput
          label="Find a service or contract"
          value={q}
          onChange={(value) => setFilters({ q: value, node: '' })}
        />
        <Checkbox
          label={`Only unread contracts (${formatCount(areGroupsListed(map) ? unreadNodes.length : undefined)})`}
          value={unread !== ''}
          onChange={(isOn) => setFilters({ unread: isOn ? '1' : '', node: '' })}
        />
        <span className="muted small">
          {services > 0 &&
            `${plural(services, 'service')}, ${plural(map.nodes.filter((each) => 'isUnread' in each).length, 'contract')}`}
        </span>
      </div>
      <div className="map" onKeyDown={({ key }) => key === 'Escape' && select(undefined)}>
        <section className="card map-canvas" aria-label="Map">
          {/* A new key fits the view again. Live updates keep it. */}
          {placeholder(map, graph) ?? (
            <MapCanvas
              key={JSON.stringify([text, unread, centers === matches ? selected !== undefined : node])}
              graph={graph}
              selectedId={selected?.id}
              onSelect={select}
            />
          )}
        </section>
        {selected && <NodePanel key={selected.id} graph={map} node={selected} onSelect={select} />}
      </div>
    </>
  );
}

function placeholder(map: ServiceMap, { nodes, edges }: MapGraph): ReactNode {
  if (map.nodes.length === 0 && !areGroupsListed(map))
    return <EmptyState icon={Waypoints} title="The services cannot be listed" />;
  if (map.nodes.length === 0) {
    return (
      <EmptyState icon={Waypoints} title="No services are known">
        The map is drawn from announcements. A service appears within seconds of its start, if it may write to the
        announcements topic. <code>trunkline plan</code> lists the rights that it needs.
      </EmptyState>
    );
  }
  if (nodes.length === 0) return <EmptyState icon={Waypoints} title="Nothing matches the filter" />;
  if (nodes.length <= DRAWN_MAX.nodes && edges.length <= DRAWN_MAX.edges) return undefined;
  return (
    <EmptyState icon={Waypoints} title="The map is too large to draw">
      It has {plural(nodes.length, 'node')} and {plural(edges.length, 'connection')}. Search for a service or a contract
      to see its part.
    </EmptyState>
  );
}
