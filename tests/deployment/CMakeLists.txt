# The compose files, the Kubernetes manifests, and what surrounds a deployed node.
if(QUEEN_SANITIZE)
  return()
endif()
set(programs QUEEND=$<TARGET_FILE:queend> QUEENCTL=$<TARGET_FILE:queenctl>
  PYTHONDONTWRITEBYTECODE=1)
set(pytest /usr/bin/python3 -m pytest -q -p no:cacheprovider)
queen_test_run(deployment LABELS packaging ENVIRONMENT ${programs} COMMAND ${pytest}
  ${CMAKE_CURRENT_SOURCE_DIR}/schemas_test.py ${CMAKE_CURRENT_SOURCE_DIR}/node_test.py
  ${CMAKE_CURRENT_SOURCE_DIR}/identity_test.py ${CMAKE_CURRENT_SOURCE_DIR}/key_set_test.py
  ${CMAKE_CURRENT_SOURCE_DIR}/tls_reload_test.py)
queen_test_run(deployment_rotation LABELS packaging ENVIRONMENT ${programs}
  COMMAND ${pytest} ${CMAKE_CURRENT_SOURCE_DIR}/rotation_test.py)
queen_test_run(deployment_containers LABELS packaging ENVIRONMENT ${programs}
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/in-namespaces ${pytest}
  ${CMAKE_CURRENT_SOURCE_DIR}/containers_test.py)
queen_test_run(deployment_kubernetes LABELS packaging ENVIRONMENT ${programs}
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/in-namespaces ${pytest}
  ${CMAKE_CURRENT_SOURCE_DIR}/kubernetes_test.py)
queen_test_run(deployment_slow_links LABELS packaging ENVIRONMENT ${programs}
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/in-namespaces ${pytest}
  ${CMAKE_CURRENT_SOURCE_DIR}/slow_links_test.py)
set_tests_properties(deployment_containers deployment_kubernetes deployment_slow_links
  PROPERTIES SKIP_RETURN_CODE 77)
queen_verify_only(deployment_containers deployment_kubernetes deployment_slow_links)
