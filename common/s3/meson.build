# The client for S3-compatible object stores. Only servers link it.
s3_lib = static_library('appendfs_s3',
  'bucket.cc',
  'bucket_config.cc',
  'credential_process.cc',
  'curl_transport.cc',
  'lifecycle.cc',
  'presigned_client.cc',
  'responses.cc',
  's3_bucket.cc',
  'signer.cc',
  'xml_elements.cc',
  include_directories: root,
  dependencies: [security, json, dependency('libcurl', version: '>=7.87'),
    dependency('expat')])
s3 = declare_dependency(link_with: s3_lib, dependencies: [security])
