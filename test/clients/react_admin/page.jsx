// A small back office, as a user of react-admin writes it: things, and the makers that they refer to. The
// data provider is docs/examples/data_provider.js, which react_admin.test.js puts in.

import { createRoot } from 'react-dom/client';
import {
  Admin,
  BulkDeleteButton,
  Create,
  Datagrid,
  Edit,
  List,
  NumberField,
  NumberInput,
  ReferenceField,
  ReferenceInput,
  ReferenceManyField,
  Resource,
  SimpleForm,
  TextField,
  TextInput,
} from 'react-admin';
import { dataProvider } from 'docs/examples/data_provider.js';

const filters = [
  <TextInput key="q" source="q" label="Search" alwaysOn />,
  <TextInput key="kind" source="kind" alwaysOn />,
];

const Things = () => (
  <List filters={filters} sort={{ field: 'name', order: 'ASC' }}>
    <Datagrid bulkActionButtons={<BulkDeleteButton mutationMode="pessimistic" />}>
      <TextField source="name" />
      <NumberField source="price" />
      <ReferenceField source="maker" reference="makers" />
    </Datagrid>
  </List>
);

const Inputs = () => (
  <SimpleForm>
    <TextInput source="name" />
    <TextInput source="kind" />
    <NumberInput source="price" />
    <NumberInput source="stock" />
    <ReferenceInput source="maker" reference="makers" />
  </SimpleForm>
);

const ThingEdit = () => (
  <Edit mutationMode="pessimistic">
    <Inputs />
  </Edit>
);

const ThingCreate = () => (
  <Create redirect="list">
    <Inputs />
  </Create>
);

const MakerEdit = () => (
  <Edit>
    <SimpleForm>
      <TextInput source="name" />
      <ReferenceManyField reference="things" target="maker" sort={{ field: 'price', order: 'DESC' }}>
        <Datagrid bulkActionButtons={false}>
          <TextField source="name" />
        </Datagrid>
      </ReferenceManyField>
    </SimpleForm>
  </Edit>
);

window.dataProvider = dataProvider; // for what no form of this page does

createRoot(document.getElementById('root')).render(
  <Admin dataProvider={dataProvider} disableTelemetry>
    <Resource name="things" list={Things} edit={ThingEdit} create={ThingCreate} recordRepresentation="name" />
    <Resource name="makers" edit={MakerEdit} recordRepresentation="name" />
  </Admin>,
);
