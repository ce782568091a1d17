// What etcd's dashboard calls of github.com/grafana/grafonnet. It keeps of a dashboard the panels, of a panel title,
// unit and queries, and drops how they look.
local ignored(_) = {};
local panel = {
  new(title): { title: title },
  queryOptions: {
    withTargets(targets): { targets: if std.isArray(targets) then targets else [targets] },
    withInterval: ignored,
  },
  standardOptions: {
    withUnit(unit): { fieldConfig+: { defaults+: { unit: unit } } },
  },
};

{
  dashboard: {
    new(title): { title: title },
    withUid: ignored,
    withRefresh: ignored,
    withDescription: ignored,
    withTags: ignored,
    withVariables: ignored,
    withPanels(panels): { panels: panels },
    time: { withFrom: ignored, withTo: ignored },
    variable: {
      datasource: {
        new(name, _): { name: name },
        generalOptions: { withLabel: ignored },
      },
      query: {
        new(name): { name: name },
        generalOptions: { withLabel: ignored },
        withDatasourceFromVariable: ignored,
        queryTypes: { withLabelValues(_, __): {} },
      },
    },
  },
  panel: {
    stat: panel {
      options: {
        withColorMode: ignored,
        withGraphMode: ignored,
        reduceOptions: { withCalcs: ignored },
      },
    },
    timeSeries: panel {
      fieldOverride: {},
      options: {},
      fieldConfig: {
        defaults: {
          custom: { withLineWidth: ignored, withFillOpacity: ignored, withShowPoints: ignored },
        },
      },
    },
  },
  query: {
    prometheus: {
      new(datasource, expr): { datasource: datasource, expr: expr },
      withLegendFormat(format): { legendFormat: format },
    },
  },
}
