/** Answers an AdmissionReview: a product needs a positive price. Runs in nginx. */
function admit(r) {
  const request = JSON.parse(r.requestText).request
  const response = {
    uid: request.uid,
    allowed: request.object.spec.price > 0,
    status: { message: 'the price must be positive' },
  }
  r.headersOut['Content-Type'] = 'application/json'
  r.return(
    200,
    JSON.stringify({ apiVersion: 'admission.k8s.io/v1', kind: 'AdmissionReview', response }),
  )
}

export default { admit }
